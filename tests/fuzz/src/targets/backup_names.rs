//! The names in a bucket, or in a directory of encrypted backups; also a bundle, or a moment.

pub(crate) fn run(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(raft_core_ops::internal::backup::fuzzing::listing)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let names = [
        "0123456789abcdef/20270101T120000Z-T5-I77.backup.age",
        "0123456789abcdef/20270102T120000Z-T5-I99.backup",
        "0123456789abcdef/members/0123456789abcdef",
        "0011223344556677/20270103T120000Z-T1-I2.backup",
        "0123456789abcdef/log/20270102T120010Z_T5-I90_T6-I120.piece.age",
        "0123456789abcdef/log/T5-I99_0011223344556677.base",
        "0123456789abcdef/lineage/00112233.restored",
    ];
    let bundle = format!("raft-backup-chain1\n2 {}\nab1 {}\nc\n", names[0], names[4]);
    let listing = names.join("\n");
    let moments = ["T2-I434", "2027-01-02T14:05:00+01:00", "1798895100000"];
    [names[0], listing.as_str(), bundle.as_str()]
        .into_iter()
        .chain(moments)
        .map(Vec::from)
        .collect()
}
