//! Rosters and authorities that a client keeps, and those that it does not.

use telegraph_proto::roster::fingerprints;

use crate::client::invitation::Invitation;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::tests::authority;
use crate::directory::tests::stand_ins::{PASSWORD, Seat, Stage, User, pem, roster};
use crate::profile::Profile;
use crate::{Client, ClientError, Options, Password, Trust};

fn version(client: &Client) -> u64 {
    client.managers().roster().unwrap().body().version
}

#[tokio::test]
async fn authorities_change_only_by_a_newer_roster_that_a_trusted_one_has_signed() {
    let (stage, new) = (Stage::new().await, authority());
    let (old, alice) = (&stage.authority, stage.client(&stage.alice).await);
    let both = |by, version| roster(by, version, |it| it.authorities = pem(&[old, &new]));
    alice.check().await;
    let before = (alice.managers().authorities(), alice.profile().authority_file().unwrap());
    let foreign = roster(old, 11, |it| it.cluster_id = vec![9; 16]);
    let refused =
        [both(&new, 11), both(old, 9), both(old, 10), foreign].map(|it| it.as_bytes().to_vec());
    for shown in refused.into_iter().chain([vec![], vec![7; 99]]) {
        stage.all(|it| (it.roster, it.authorities) = (shown.clone(), pem(&[old, &new])));
        assert_eq!(alice.check().await, (2, vec![]));
        assert!(
            before == (alice.managers().authorities(), alice.profile().authority_file().unwrap())
        );
    }

    stage.show(&both(old, 11));
    alice.check().await;
    stage.all(|it| it.tls = Some(new.acceptor()));
    stage.show(&roster(&new, 12, |_| {}));
    alice.check().await;
    stage.show(&both(old, 13));
    let alice = alice.restart().await;
    assert_eq!((alice.check().await, version(&alice)), ((2, vec![]), 12));
    assert_eq!(alice.managers().fingerprints(), Vec::from_iter(fingerprints(&pem(&[&new]))));
}

fn with_file(options: Options, parts: [String; 2]) -> Options {
    Options { trust: Some(Trust::Authority(parts.concat().into())), ..options }
}

#[tokio::test]
async fn an_edited_authority_file_does_not_set_the_roster_back() {
    let stage = Stage::new().await;
    let (by, mut alice) = (&stage.authority, stage.client(&stage.alice).await);
    alice.check().await;
    for (given, held) in [(9, 10), (20, 20)] {
        let parts = [pem(&[by]), roster(by, given, |_| {}).to_pem()];
        alice = Seat::open(with_file(alice.close().await, parts)).await;
        assert_eq!(version(&alice), held);
        stage.show(&roster(by, held + 1, |_| {}));
        alice.check().await;
        alice = alice.restart().await;
        assert_eq!(version(&alice), held + 1);
    }
}

#[tokio::test]
async fn another_clusters_roster_in_the_authority_file_does_not_end_the_comparison() {
    let stage = Stage::new().await;
    let (by, options) = (&stage.authority, stage.client(&stage.alice).await.close().await);
    let foreign = roster(by, 11, |it| it.cluster_id = vec![9; 16]);
    let alice = Seat::open(with_file(options, [pem(&[by]), foreign.to_pem()])).await;
    stage.all(|it| it.name(&User::new("bob")));
    assert!(alice.meet("bob").await.unwrap_err().contains("disagree"));
}

#[tokio::test]
async fn the_roster_of_a_link_cannot_be_withheld() {
    let (stage, other) = (Stage::new().await, authority());
    let link = stage.client(&stage.alice).await.invite(None, &[]).await.unwrap();
    let link: Invitation = link.to_string().parse().unwrap();
    let join = async || {
        let options =
            Box::pin(link.locate(Options { trust: None, ..stage.options("carol") })).await;
        let (carol, password) = (Client::open(options?)?, Password::new(PASSWORD)?);
        Box::pin(carol.register_by_link(&"carol".parse()?, &password, &link)).await.map(|_| carol)
    };
    let (true_one, both) = (stage.at(1).roster.clone(), pem(&[&stage.authority, &other]));
    let older = roster(&stage.authority, 9, |_| {});
    let self_made = roster(&other, 11, |it| it.authorities = both.clone());
    for shown in [&[], older.as_bytes(), self_made.as_bytes()] {
        stage.all(|it| (it.roster, it.authorities) = (shown.into(), both.clone()));
        let refused = join().await.unwrap_err();
        let ClientError::Managers(ManagerError::Refused { kind, .. }) = refused else {
            panic!("{refused}")
        };
        assert_eq!(kind, "roster-withheld");
        assert!(!Profile::has_account(&stage.options("carol").profile));
    }
    stage.at(3).roster = true_one;
    let carol = join().await.unwrap();
    assert_eq!((version(&carol), carol.managers().fingerprints().len()), (10, 1));
}
