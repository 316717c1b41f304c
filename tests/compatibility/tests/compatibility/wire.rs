//! The protobuf contracts contain those of the last release, which `add-release.sh` records.
//!
//! Names count as well as numbers, because generated code and the paths of calls are made of them.

use std::collections::BTreeSet;

use prost::Message as _;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto, FileDescriptorSet};

const RELEASED: &[u8] = include_bytes!("../../descriptors.bin");

/// The beginnings of the facts that are removed on purpose. Nothing in the manual of the last
/// release needs them, and no stored data has them. The list is emptied when the next release is
/// recorded.
const REMOVED: [&str; 3] = [
    "field telegraph.raft.v1.HelloReply.knows_key_limits ",
    "field telegraph.raft.v1.HelloReply.can_accept_clock ",
    "rpc telegraph.admin.v1.UpgradeService/FinishUpgrade(",
];

/// Reserved numbers count singly, so that a range may grow. This bounds a range that ends at `max`.
const RESERVED_MAX: usize = 1000;

#[test]
fn the_released_contracts_are_part_of_the_present_ones() {
    let mut lost = lost(&files(RELEASED), &files(telegraph_proto::DESCRIPTORS));
    for removed in REMOVED {
        let before = lost.len();
        lost.retain(|fact| !fact.starts_with(removed));
        assert!(lost.len() < before, "{removed} is listed as removed, but is not");
    }
    assert!(lost.is_empty(), "the last release offered {lost:#?}");
}

#[test]
fn a_removal_or_change_of_each_kind_is_found() {
    let finds = |kind: &str, edit| {
        let lost = lost_by(edit);
        assert!(lost.iter().any(|fact| fact.starts_with(kind)), "no {kind} in {lost:#?}");
    };
    finds("message", |file| drop(file.message_type.pop()));
    finds("message", |file| file.package = Some("other".into()));
    finds("field", |file| drop(with_oneof(file).field.pop()));
    finds("field", |file| with_oneof(file).field[0].name = Some("other".into()));
    finds("field", |file| with_oneof(file).field[0].number = Some(999));
    finds("field", |file| with_oneof(file).field[0].set_type(Type::Sfixed32));
    finds("field", |file| with_oneof(file).field[0].type_name = Some(".Other".into()));
    finds("field", |file| with_oneof(file).field[0].set_label(Label::Repeated));
    finds("field", |file| with_oneof(file).field.iter_mut().for_each(|f| f.oneof_index = None));
    finds("reserved", |file| file.message_type.iter_mut().for_each(|m| m.reserved_range.clear()));
    finds("value", |file| drop(nested_enum(file).value.pop()));
    finds("value", |file| nested_enum(file).value[0].number = Some(999));
    finds("rpc", |file| drop(file.service[0].method.pop()));
    finds("rpc", |file| file.service[0].method[0].input_type = Some(".Other".into()));
    finds("rpc", |file| {
        let method = &mut file.service[0].method[0];
        method.server_streaming = Some(!method.server_streaming());
    });
}

#[test]
fn additions_pass_wherever_they_stand() {
    let lost = lost_by(|file| {
        let message = with_oneof(file);
        message.field.insert_mut(0, Default::default()).number = Some(999);
        message.oneof_decl.insert_mut(0, Default::default()).name = Some("new".into());
        message.field.iter_mut().flat_map(|field| &mut field.oneof_index).for_each(|at| *at += 1);
        file.message_type.insert_mut(0, Default::default()).name = Some("New".into());
        nested_enum(file).value.insert_mut(1, Default::default()).number = Some(999);
        file.service[0].method.insert_mut(0, Default::default()).name = Some("New".into());
    });
    assert_eq!(lost, [""; 0]);
}

/// Returns the facts that an edit takes from a released contract.
fn lost_by(edit: fn(&mut FileDescriptorProto)) -> Vec<String> {
    let released = files(RELEASED);
    let mut edited = released.clone();
    edit(edited.iter_mut().find(|file| file.package() == "telegraph.peer.v1").unwrap());
    lost(&released, &edited)
}

fn with_oneof(file: &mut FileDescriptorProto) -> &mut DescriptorProto {
    file.message_type.iter_mut().find(|message| !message.oneof_decl.is_empty()).unwrap()
}

fn nested_enum(file: &mut FileDescriptorProto) -> &mut EnumDescriptorProto {
    file.message_type.iter_mut().find_map(|message| message.enum_type.first_mut()).unwrap()
}

fn files(descriptors: &[u8]) -> Vec<FileDescriptorProto> {
    FileDescriptorSet::decode(descriptors).unwrap().file
}

fn lost(released: &[FileDescriptorProto], present: &[FileDescriptorProto]) -> Vec<String> {
    facts(released).difference(&facts(present)).cloned().collect()
}

/// Returns a line for each part of the contracts.
fn facts(files: &[FileDescriptorProto]) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for file in files {
        add_messages(&mut facts, file.package(), &file.message_type);
        add_enums(&mut facts, file.package(), &file.enum_type);
        for service in &file.service {
            let stream = |is_stream| if is_stream { "stream " } else { "" };
            facts.extend(service.method.iter().map(|method| {
                let name = format!("{}.{}/{}", file.package(), service.name(), method.name());
                let input = [stream(method.client_streaming()), method.input_type()].concat();
                let output = [stream(method.server_streaming()), method.output_type()].concat();
                format!("rpc {name}({input}) returns ({output})")
            }));
        }
    }
    facts
}

fn add_messages(facts: &mut BTreeSet<String>, scope: &str, messages: &[DescriptorProto]) {
    for message in messages {
        let scope = format!("{scope}.{}", message.name());
        facts.insert(format!("message {scope}"));
        for field in &message.field {
            // An `optional` field is described as the only one of a oneof.
            let oneof = field.oneof_index.map(|at| message.oneof_decl[at as usize].name());
            let oneof = oneof.map(|name| format!(" in oneof {name}")).unwrap_or_default();
            let form = format!("{:?} {:?}{}", field.label(), field.r#type(), field.type_name());
            facts.insert(format!(
                "field {scope}.{} = {}: {form}{oneof}",
                field.name(),
                field.number()
            ));
        }
        for range in &message.reserved_range {
            add_reserved(facts, &scope, range.start()..range.end());
        }
        add_messages(facts, &scope, &message.nested_type);
        add_enums(facts, &scope, &message.enum_type);
    }
}

fn add_enums(facts: &mut BTreeSet<String>, scope: &str, enums: &[EnumDescriptorProto]) {
    for described in enums {
        let scope = format!("{scope}.{}", described.name());
        for value in &described.value {
            facts.insert(format!("value {scope}.{} = {}", value.name(), value.number()));
        }
        for range in &described.reserved_range {
            add_reserved(facts, &scope, range.start()..=range.end());
        }
    }
}

fn add_reserved(facts: &mut BTreeSet<String>, scope: &str, numbers: impl Iterator<Item = i32>) {
    facts.extend(numbers.take(RESERVED_MAX).map(|number| format!("reserved {scope} {number}")));
}
