//! What operators do with one location, and what it then stands for. Times are in hours.

use super::*;

const HOUR: u64 = 3_600_000;

fn unix_ms(hour: u64) -> u64 {
    1_800_000_000_000 + hour * HOUR
}

/// A hosted service that was installed at an hour, and has written until another, up to an index.
fn installed(name: &str, from: u64, to: u64, index: u64) -> Span {
    Span {
        paths: vec![name.into()],
        marks: [name.into()].into(),
        lineage: Some(Lineage { id: name.into(), is_restored: false }),
        first: Position { term: unix_ms(from), index: 2 },
        first_unix_ms: unix_ms(from),
        last: Position { term: unix_ms(from) + 3, index },
        last_unix_ms: unix_ms(to),
        ..Span::default()
    }
}

/// The first cluster of managers counts its terms from 1.
fn of_managers(span: Span) -> Span {
    Span {
        first: Position { term: 1, ..span.first },
        last: Position { term: 4, ..span.last },
        ..span
    }
}

/// A restore, a recovery and an undo all look like this.
fn restored(name: &str, source: &Span, from: u64, to: u64, index: u64) -> Span {
    let lineage = source.lineage.clone().map(|it| Lineage { is_restored: true, ..it });
    Span { lineage, ..installed(name, from, to, index) }
}

fn abandoned(span: &Span) -> Span {
    Span { is_abandoned: true, ..span.clone() }
}

fn name(span: &Span) -> &str {
    span.paths[0].to_str().unwrap()
}

/// Returns the choice, which must not depend on the order of the folders.
fn at(moment: Moment, copies: &[&Span]) -> Result<String, Reason> {
    let outcome = |copies: &[Span]| {
        choose(copies, moment).map(|it| name(&it).to_owned()).map_err(|it| it.reason)
    };
    let mut copies = Vec::from_iter(copies.iter().copied().cloned());
    let forwards = outcome(&copies);
    copies.reverse();
    assert_eq!(outcome(&copies), forwards);
    forwards
}

fn latest(copies: &[&Span]) -> Result<String, Reason> {
    at(Moment::Latest, copies)
}

fn before(hour: u64) -> Moment {
    Moment::Before(Point::Time(unix_ms(hour)))
}

/// Runs a test with the first history of a hosted service, and with that of managers.
fn with_production(test: impl Fn(Span)) {
    test(installed("production", 0, 100, 900));
    test(of_managers(installed("production", 0, 100, 900)));
}

#[test]
fn a_standby_with_a_folder_of_its_own_is_the_same_history() {
    with_production(|voter| {
        let mut standby = voter.clone();
        standby.paths = vec!["standby".into()];
        standby.marks.insert("standby".into());
        standby.first_unix_ms = unix_ms(50);
        standby.last.index += 1;
        assert_eq!(latest(&[&voter, &standby]), Ok("standby".into()));
        assert_eq!(at(before(20), &[&voter, &standby]), Ok("standby".into()));
        assert_eq!(histories(&[voter, standby])[0].paths.len(), 2);
    });
}

#[test]
fn nodes_that_were_all_replaced_are_one_history_with_their_successors() {
    with_production(|production| {
        let copy = |name: &str, marks: [&str; 2], index| Span {
            paths: vec![name.into()],
            marks: marks.map(String::from).into(),
            last: Position { index, ..production.last },
            ..production.clone()
        };
        let first = copy("first", ["a", "b"], 100);
        let last = copy("last", ["c", "d"], 900);
        assert_eq!(latest(&[&first, &last, &copy("between", ["b", "c"], 500)]), Ok("last".into()));
    });
}

#[test]
fn a_cluster_is_known_by_its_terms_if_a_copy_has_lost_its_marks() {
    let voter = installed("voter", 0, 100, 900);
    let standby = Span { lineage: None, ..installed("standby", 0, 100, 899) };
    assert_eq!(latest(&[&voter, &standby]), Ok("voter".into()));
}

#[test]
fn a_recovery_an_undo_and_an_undo_of_that_need_no_further_word() {
    with_production(|production| {
        // This one begins within the second in which the old cluster has ended.
        let recovered = restored("recovered", &production, 100, 100, 905);
        assert_eq!(latest(&[&production, &recovered]), Ok("recovered".into()));

        let undo = restored("undo", &production, 101, 102, 500);
        assert_eq!(latest(&[&production, &undo]), Ok("undo".into()));
        for index in [300, 950] {
            let again = restored("again", &production, 103, 104, index);
            assert_eq!(latest(&[&production, &undo, &again]), Ok("again".into()));
        }
    });
}

#[test]
fn a_moment_is_taken_from_the_history_that_has_it_and_from_no_other() {
    with_production(|production| {
        let mut undo = restored("undo", &production, 101, 200, 500);
        assert_eq!(at(before(99), &[&production, &undo]), Ok("production".into()));
        assert_eq!(at(before(150), &[&production, &undo]), Ok("undo".into()));

        // Retention has deleted that hour.
        undo.first_unix_ms = unix_ms(160);
        assert_eq!(at(before(150), &[&production, &undo]), Err(Reason::NoneHasMoment));
        let nowhere = Moment::Until(Point::Position(Position { term: 77, index: 400 }));
        assert_eq!(at(nowhere, &[&production, &undo]), Err(Reason::NoneHasMoment));
    });
}

#[test]
fn a_rehearsal_is_in_doubt_whichever_has_written_last() {
    with_production(|production| {
        let mut running = restored("rehearsal", &production, 50, 110, 400);
        assert_eq!(latest(&[&production, &running]), Err(Reason::Overlap));
        assert_eq!(at(before(105), &[&production, &running]), Err(Reason::Overlap));
        assert_eq!(at(before(70), &[&production, &running]), Err(Reason::SeveralHaveMoment));
        assert_eq!(at(before(40), &[&production, &running]), Ok("production".into()));

        // Its term still shows when it began, after retention has deleted that time.
        running.first_unix_ms = unix_ms(108);
        assert_eq!(latest(&[&production, &running]), Err(Reason::Overlap));

        // A return to the old data directories after an undo looks the same.
        let ended = restored("rehearsal", &production, 50, 51, 400);
        assert_eq!(latest(&[&production, &ended]), Err(Reason::TermsDisagree));
    });
}

#[test]
fn a_position_a_marker_or_a_later_restore_ends_the_doubt() {
    with_production(|production| {
        let rehearsal = restored("rehearsal", &production, 50, 110, 400);
        let position = Moment::Until(Point::Position(Position { index: 300, ..production.last }));
        assert_eq!(at(position, &[&production, &rehearsal]), Ok("production".into()));
        assert_eq!(at(position, &[&abandoned(&production), &rehearsal]), Ok("production".into()));

        assert_eq!(latest(&[&production, &abandoned(&rehearsal)]), Ok("production".into()));
        assert_eq!(latest(&[&abandoned(&production)]), Ok("production".into()));

        let next = restored("next", &production, 111, 112, 910);
        assert_eq!(latest(&[&production, &rehearsal, &next]), Ok("next".into()));
    });
}

#[test]
fn a_reinstallation_is_in_doubt_while_it_hides_a_longer_history() {
    with_production(|production| {
        let like_production = |span: Span| match production.first.term {
            1 => of_managers(span),
            _ => span,
        };
        let empty = like_production(installed("empty", 101, 102, 9));
        assert_eq!(latest(&[&production, &empty]), Err(Reason::Reinstallation));
        assert_eq!(at(before(102), &[&production, &empty]), Err(Reason::Reinstallation));
        let grown = like_production(installed("grown", 101, 300, 901));
        assert_eq!(latest(&[&production, &grown]), Ok("grown".into()));

        // A static list of members gives the same lineage again.
        let same = Span { lineage: production.lineage.clone(), ..empty.clone() };
        assert_eq!(latest(&[&production, &same]), Err(Reason::Reinstallation));

        let wrong = restored("wrong", &empty, 103, 104, 20);
        assert_eq!(latest(&[&production, &empty, &wrong]), Err(Reason::Reinstallation));
        let right = restored("right", &production, 301, 302, 500);
        assert_eq!(latest(&[&production, &grown, &right]), Ok("right".into()));
    });
}

#[test]
fn an_import_is_a_new_installation_unless_the_same_file_is_restored_again() {
    let file = installed("file", 0, 0, 1);
    let imported = restored("imported", &file, 1, 100, 900);
    let again = restored("again", &file, 101, 102, 9);
    assert_eq!(latest(&[&imported, &again]), Ok("again".into()));

    let repeated = restored("repeated", &installed("other file", 101, 101, 1), 101, 102, 9);
    assert_eq!(latest(&[&imported, &repeated]), Err(Reason::Reinstallation));
    let first_try = installed("first try", 0, 1, 5);
    assert_eq!(latest(&[&first_try, &repeated]), Ok("repeated".into()));
}

#[test]
fn a_wrong_clock_never_brings_an_undone_history_back() {
    with_production(|production| {
        // The last writes of production have a date that is two hours ahead.
        let mut undo = restored("undo", &production, 98, 99, 500);
        assert_eq!(latest(&[&production, &undo]), Err(Reason::TermsDisagree));
        undo.last_unix_ms = unix_ms(101);
        assert_eq!(latest(&[&production, &undo]), Err(Reason::Overlap));
        assert_eq!(latest(&[&abandoned(&production), &undo]), Ok("undo".into()));
    });
}

#[test]
fn folders_without_a_lineage_are_doubted_only_if_a_reinstallation_is_possible() {
    with_production(|production| {
        let undo = restored("undo", &production, 101, 102, 500);
        let old = Span { lineage: None, ..production };
        assert_eq!(latest(&[&old, &undo]), Ok("undo".into()));

        let mut unknown = Span { lineage: None, ..undo };
        assert_eq!(latest(&[&old, &unknown]), Err(Reason::Reinstallation));
        unknown.last.index = 905;
        assert_eq!(latest(&[&old, &unknown]), Ok("undo".into()));
    });
}

#[test]
fn the_two_pasts_of_a_server_that_was_set_back_stay_apart() {
    with_production(|production| {
        let closed = Span { closed_id: Some("production".into()), ..production.clone() };
        let present = Span {
            paths: vec!["present".into()],
            first_unix_ms: unix_ms(101),
            last_unix_ms: unix_ms(102),
            last: Position { index: 950, ..production.last },
            ..production
        };
        assert_eq!(latest(&[&closed, &present]), Err(Reason::SetBack));
        assert_eq!(latest(&[&abandoned(&closed), &present]), Ok("present".into()));

        let next = restored("next", &closed, 103, 104, 905);
        assert_eq!(latest(&[&closed, &present, &next]), Ok("next".into()));
    });
}

#[test]
fn a_named_history_gets_a_warning_unless_it_is_the_one_to_recommend() {
    let production = installed("production", 0, 100, 900);
    let warned = |other: &Span, named: &str| {
        let found = objection_to(&[production.clone(), other.clone()], named.as_ref());
        found.map(|(_, instead)| name(&instead).to_owned())
    };

    let undo = restored("undo", &production, 101, 102, 500);
    assert_eq!(warned(&undo, "undo"), None);
    assert_eq!(warned(&undo, "production"), Some("undo".into()));
    let empty = installed("empty", 101, 102, 9);
    assert_eq!(warned(&empty, "empty"), Some("production".into()));
    assert_eq!(warned(&empty, "production"), None);
    let rehearsal = restored("rehearsal", &production, 50, 110, 400);
    assert_eq!(warned(&rehearsal, "rehearsal"), Some("production".into()));
    assert_eq!(warned(&rehearsal, "production"), Some("rehearsal".into()));
}

/// Returns the closed history of a server that was set back, and the one that has followed it.
fn two_pasts(production: &Span) -> [Span; 2] {
    let closed = Span { closed_id: Some("production".into()), ..production.clone() };
    let present = Span {
        paths: vec!["present".into()],
        first: Position { index: 800, ..production.last },
        first_unix_ms: unix_ms(101),
        last: Position { index: 850, ..production.last },
        last_unix_ms: unix_ms(110),
        ..production.clone()
    };
    [closed, present]
}

#[test]
fn a_copy_of_the_lost_past_that_nobody_has_closed_is_not_the_present() {
    with_production(|production| {
        let [closed, present] = two_pasts(&production);
        let left = Span { paths: vec!["left".into()], ..production };
        assert_eq!(latest(&[&closed, &left, &present]), Err(Reason::SetBack));
        assert_eq!(latest(&[&abandoned(&closed), &left, &present]), Ok("present".into()));

        // This node had none of the lost writes, and has gone on in its folder.
        let kept = Span { last_unix_ms: unix_ms(110), ..left };
        assert_eq!(latest(&[&abandoned(&closed), &kept, &present]), Ok("left".into()));

        // Retention has since deleted all that this copy of the present has.
        let stale = Span { last_unix_ms: unix_ms(102), ..present.clone() };
        let present = Span { first_unix_ms: unix_ms(105), ..present };
        assert_eq!(histories(&[closed, stale, present])[0].paths.len(), 1);
    });
}

#[test]
fn a_position_in_another_history_than_the_current_one_gets_a_warning() {
    with_production(|production| {
        let said = |copies: &[Span], index| {
            let moment = Moment::Until(Point::Position(Position { index, ..production.last }));
            cautions(copies, &choose(copies, moment).unwrap(), moment).join(" ")
        };
        let [closed, present] = two_pasts(&production);
        for old in [abandoned(&closed), closed.clone()] {
            let warned = said(&[old, present.clone()], 799);
            assert!(warned.contains("NO LONGER IN USE"), "{warned}");
            assert!(warned.contains("ANOTHER HISTORY than present"), "{warned}");
        }
        assert_eq!(said(&[abandoned(&closed), present], 820), "");

        let undo = restored("undo", &production, 101, 102, 500);
        assert!(said(&[production.clone(), undo], 700).contains("ANOTHER HISTORY than undo"));
        assert_eq!(said(std::slice::from_ref(&production), 700), "");
    });
}

#[test]
fn a_refusal_offers_the_copy_that_has_the_moment() {
    let voter = installed("voter", 0, 100, 900);
    let standby = Span { first_unix_ms: unix_ms(80), ..installed("standby", 0, 100, 901) };
    let rehearsal = restored("rehearsal", &voter, 50, 110, 400);
    let doubt = choose(&[voter, standby, rehearsal], before(70)).unwrap_err();
    assert_eq!(Vec::from_iter(doubt.candidates.iter().map(name)), ["voter", "rehearsal"]);
}
