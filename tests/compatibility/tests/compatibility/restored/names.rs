//! Former names of types, variants and constants.

use std::any::{TypeId, type_name};

use bytes::BytesMut;
use identity_store::{EndWhich, SessionSelector};
use raft_core::testing::{Law, SYNC_BUCKET_MICROS};
use raft_core_client::Command;
use telegraph_client::profile::vault::VaultError;

use crate::restored::node::Sum;

fn same<Former: ?Sized + 'static, Present: ?Sized + 'static>() {
    assert_eq!(TypeId::of::<Former>(), TypeId::of::<Present>(), "{}", type_name::<Present>());
}

#[test]
fn moved_types_are_also_at_the_root() {
    same::<raft_core::Session, raft_core::command::Session>();
    same::<raft_core::Subscription, raft_core::command::Subscription>();
    same::<raft_core::TypedSession<Sum>, raft_core::command::TypedSession<Sum>>();
    same::<raft_core::codec::Undecodable, raft_core::command::codec::Undecodable>();
    same::<raft_core::BootstrapError, raft_core::error::BootstrapError>();
    same::<raft_core::ChangeError, raft_core::error::ChangeError>();
    same::<raft_core::CommandError, raft_core::error::CommandError>();
    same::<raft_core::ConfigError, raft_core::error::ConfigError>();
    same::<raft_core::MachineError, raft_core::error::MachineError>();
    same::<raft_core::OperatorError, raft_core::error::OperatorError>();
    same::<raft_core::ProposeError, raft_core::error::ProposeError>();
    same::<raft_core::ReadError, raft_core::error::ReadError>();
    same::<raft_core::StartError, raft_core::error::StartError>();
    same::<raft_core::StopReason, raft_core::error::StopReason>();
    same::<raft_core::SubscriptionError, raft_core::error::SubscriptionError>();
    same::<raft_core::Assembly, raft_core::membership::Assembly>();
    same::<raft_core::Member, raft_core::membership::Member>();
    same::<raft_core::MemberRecord, raft_core::membership::MemberRecord>();
    same::<raft_core::Members, raft_core::membership::Members>();
    same::<raft_core::NodeId, raft_core::membership::NodeId>();
    same::<raft_core::Role, raft_core::membership::Role>();
    same::<raft_core::discovery::Discovery, raft_core::membership::discovery::Discovery>();
    same::<raft_core::Entry, raft_core::state_machine::Entry>();
    same::<raft_core::Records, raft_core::state_machine::Records>();
    same::<raft_core::BackupError, raft_core::offline::error::BackupError>();
    same::<dyn raft_core::OnDiskStateMachine, dyn raft_core::state_machine::OnDiskStateMachine>();
}

#[test]
fn former_names_are_the_present_types() {
    same::<raft_core::Replicated<Sum>, raft_core::TypedNode<Sum>>();
    same::<raft_core::Change, raft_core::command::AppliedCommand>();
    same::<raft_core::Image, raft_core::state_machine::SnapshotWriter>();
    same::<raft_core::RecordsFor, raft_core::state_machine::RecordChanges>();
    same::<raft_core_client::ClientError, raft_core_client::ConnectError>();
    same::<raft_core_discovery::Answer, raft_core_discovery::DiscoveryReply>();
    same::<identity_store::Transition, identity_store::PresenceTransition>();
    same::<identity_store::Reason, identity_store::RejectionReason>();
    same::<identity_store::ImageError, identity_store::SnapshotError>();
    same::<peer_messaging::Stage, peer_messaging::DeliveryStage>();
    same::<telegraph_client::person::Distrust, telegraph_client::person::VerificationError>();
    same::<telegraph_manager::Kind, telegraph_manager::ProblemKind>();
}

#[test]
fn glob_imports_of_both_places_are_not_ambiguous() {
    use raft_core::membership::*;
    use raft_core::*;
    let config = Config { members: vec![Member::new(1, "a:1")], ..Config::default() };
    assert_ne!(cluster_id(&config.members), ClusterId::default());
}

#[test]
fn former_variants_and_constants_have_their_values() {
    assert!(matches!(Law::SnapshotWithoutRecords, Law::ImageWithoutRecords));
    assert!(matches!(Law::SnapshotOfOneMoment, Law::ImageOfOneMoment));
    assert!(matches!(Law::SnapshotAbandoned, Law::ImageGivenUp));
    assert!(matches!(VaultError::SequenceExhausted, VaultError::NoNumber));
    assert_eq!(EndWhich::Session([1; 16]), SessionSelector::Id([1; 16]));
    assert_eq!(EndWhich::AllBut([1; 16]), SessionSelector::AllExcept([1; 16]));
    assert_eq!(raft_core_discovery::DnsAlias::DEFAULT_NAME, "identity-manager");
    assert!(matches!(SYNC_BUCKET_MICROS, [100, .., 1_000_000]));
}

#[test]
fn every_kind_of_bytes_is_a_command() {
    assert_eq!(Command::from(BytesMut::from("one")), Command::new("one"));
    assert_eq!(Command::from(Box::<[u8]>::from(*b"one")), Command::new("one"));
}
