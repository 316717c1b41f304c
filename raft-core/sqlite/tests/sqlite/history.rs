//! A migration is known by its text.

use std::env::temp_dir;

use raft_core::internal::Level;
use raft_core::metric::TaskErrors;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Rejected, Store};

use crate::script::{Member, Step, assert_fails, migration, old_migration, query, service};

const PRICES: &str = "CREATE TABLE prices (cents);\nINSERT INTO prices VALUES (3)";
const CENTS: &str = "UPDATE prices SET cents = cents * 100";
const COMMENTED: &str = "UPDATE prices SET cents = cents * 100 -- They were euros.";
const TAGS: &str = "CREATE TABLE tags (name)";

/// The number, and the beginnings of the SHA-256 of `CENTS` and of `COMMENTED`.
const EDIT: &str = "2-b588f787-dce22bfe";

service!(Released, &[PRICES, CENTS]);
service!(Appended, &[PRICES, CENTS, TAGS]);
service!(Edited, &[PRICES, COMMENTED]);
service!(Moved, &[CENTS, PRICES]);
service!(Inserted, &[PRICES, TAGS, CENTS]);
service!(
    FromWindows,
    &["\u{feff}CREATE TABLE prices (cents);\r\nINSERT INTO prices VALUES (3)\r\n", CENTS]
);
service!(Declared, &[PRICES, COMMENTED], const EDITED_MIGRATIONS: &[&str] = &[EDIT];);
service!(EditedAgain, &[PRICES, TAGS], const EDITED_MIGRATIONS: &[&str] = &[EDIT];);

/// Returns a member that has had both migrations as entries of one kind.
fn released(kind: fn(u32, &str) -> Step) -> Member<Released> {
    let mut member = Member::within(&temp_dir());
    let outcomes = member.batch(&[kind(1, PRICES), kind(2, CENTS)]);
    assert_eq!(outcomes, [Rejected::Migrated; 2].map(Err));
    member
}

#[test]
fn a_build_that_has_edited_moved_or_inserted_an_applied_migration_is_refused() {
    let mut member = released(migration);
    let before = member.image();

    assert_fails(Store::<Edited>::open(&member.path), "migration 2 of this build is not the one");
    assert_fails(Store::<Moved>::open(&member.path), "has that one as number 2");
    assert_fails(Store::<Inserted>::open(&member.path), "has that one as number 3");
    assert!(member.image() == before);
    Store::<Appended>::open(&member.path).unwrap();
}

#[test]
fn line_ends_and_a_byte_order_mark_are_no_edit() {
    let member = released(migration);
    Store::<FromWindows>::open(&member.path).unwrap();
}

#[test]
fn a_declared_edit_passes_and_no_other() {
    let member = released(migration);
    assert_fails(Store::<Edited>::open(&member.path), &format!("add \"{EDIT}\" to"));
    Store::<Declared>::open(&member.path).unwrap();
    assert_fails(Store::<EditedAgain>::open(&member.path), "migration 2 of this build");
}

#[test]
fn a_failed_migration_may_be_edited() {
    let mut member = released(migration);
    assert_ne!(member.step(migration(3, "not sql")), Err(Rejected::Migrated));
    Store::<Appended>::open(&member.path).unwrap();
}

#[test]
fn old_migrations_have_no_hash_and_pass() {
    let mut member = released(old_migration);
    Store::<Edited>::open(&member.path).unwrap();

    assert_eq!(member.step(migration(3, TAGS)), Err(Rejected::Migrated));
    assert_fails(Store::<Inserted>::open(&member.path), "migration 3 of this build");
}

#[test]
fn a_member_that_receives_another_history_reports_it_and_proposes_no_migration() {
    let mut member = Member::<Inserted>::within(&temp_dir());
    let errors = TaskErrors::default();
    member.store.internal().report_to(errors.clone());
    member.store.restore(&mut &released(migration).image()[..], &[]).unwrap();

    let why = member.store.internal().rehearse(Level::PRESENT).unwrap().to_string();
    assert!(why.contains("has that one as number 3"), "{why}");
    assert_eq!(errors.all()["migration"], Some(why));
    assert_fails(Store::<Inserted>::open(&member.path), "has that one as number 3");
}

#[test]
fn the_import_of_a_former_member_checks_its_hashes_and_an_export_has_none() {
    let member = released(migration);
    let [plain, backup, other] = ["plain.db", "backup", "other"].map(|name| member.beside(name));
    assert_fails(Store::<Edited>::import(&member.path, 2, &backup), "migration 2 of this build");
    Store::<Released>::import(&member.path, 2, &backup).unwrap();

    Store::<Released>::export(&member.path, &plain).unwrap();
    Store::<Edited>::import(&plain, 2, other).unwrap();
}

#[test]
fn files_and_images_keep_the_first_format_until_a_new_migration_has_run() {
    let formats = |member: &mut Member<Appended>| {
        let file = query(&member.outside(), "SELECT format FROM _raft_state").unwrap();
        format!("{file} {}", member.image()[7])
    };
    let old = released(old_migration).image();
    let mut member = Member::<Appended>::within(&temp_dir());
    member.store.restore(&mut &old[..], &[]).unwrap();

    assert_eq!(member.store.internal().rehearse(Level::PRESENT), None);
    assert_ne!(member.step(migration(3, "not sql")), Err(Rejected::Migrated));
    member = member.restart();
    assert_eq!(formats(&mut member), "1 1");
    assert!(member.image() == old);

    assert_eq!(member.step(migration(3, TAGS)), Err(Rejected::Migrated));
    assert_eq!(formats(&mut member), "2 2");

    member.store.restore(&mut &old[..], &[]).unwrap();
    assert_eq!(formats(&mut member), "1 1");
}
