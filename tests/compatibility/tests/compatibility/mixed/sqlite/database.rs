//! The release's `sql_ledger` beside a present `Database` with the same schema and statements.

use raft_core_sqlite::operator::Running;
use raft_core_sqlite::{Database, Error, Service, sql};
use telegraph_service::testing::{PATIENCE, wait_until};

use super::Site;
use crate::site::programs::Programs::Old;

const SCHEMA: &str =
    "CREATE TABLE IF NOT EXISTS postings (reference TEXT, account TEXT, amount INTEGER);
     CREATE INDEX IF NOT EXISTS by_account ON postings (account, amount);";
const POST: &str = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
const COVERED: &str =
    "SELECT sum(amount) FROM postings WHERE account = ? GROUP BY account HAVING sum(amount) >= 0";

const LEDGER: Service = Service::new("ledger", &[SCHEMA]);

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_database_keeps_its_writes_and_keys_through_a_rollback_and_a_rolling_upgrade() {
    let site = Site::new("examples/sql_ledger");
    let mut old = [0, 1, 2].map(|nth| site.start_old(nth));
    assert_eq!(site.post(2, "first"), "5");

    // Each release repeats the other's answer.
    old[2].kill();
    let upgraded = start(&site, 2);
    assert_eq!(post(&site, &upgraded, "second", 5).unwrap(), 10);
    assert_eq!(post(&site, &upgraded, "first", 5).unwrap(), 5);
    assert_eq!(site.post(0, "second"), "10");
    let overdrawn = post(&site, &upgraded, "too much", -11);
    assert!(matches!(overdrawn, Err(Error::UnexpectedRows { .. })), "{overdrawn:?}");

    site.runtime.block_on(Box::pin(upgraded.stop())).unwrap();
    old[2].start();
    assert_eq!(site.post(2, "third"), "15");

    // The last member of the release applies what a present leader has logged.
    let [first, second] = [0, 1].map(|nth| {
        old[nth].kill();
        let upgraded = start(&site, nth);
        post(&site, &upgraded, &format!("at {nth}"), 5).unwrap();
        upgraded
    });
    let transfer = ["cluster", "transfer", "n0", "--data-dir", &site.path("data2")];
    wait_until("a present member leads", PATIENCE, || {
        Old.run(site.program, &transfer).status.success()
    });
    assert_eq!(post(&site, &second, "fourth", 5).unwrap(), 30);
    assert_eq!(site.post(2, "fifth"), "35");

    old[2].kill();
    let third = start(&site, 2);
    let db = third.node().with_timeout(PATIENCE);
    let closure = db.write_once("sixth", "sixth", |db| Ok(db.execute(POST, ("sixth", "cash", 5))?));
    let inserted: Result<usize, Error> = site.runtime.block_on(closure.into_future());
    assert_eq!(inserted.unwrap(), 1);
    site.runtime.block_on(db.compare()).unwrap();

    for member in [&first, &second, &third] {
        assert_eq!(post(&site, member, "second", 5).unwrap(), 10);
        assert_eq!(post(&site, member, "last", 5).unwrap(), 45);
    }
}

fn start(site: &Site, nth: usize) -> Running<Database> {
    let starting = LEDGER.start(site.settings(nth), site.path(&format!("{nth}.db")));
    site.runtime.block_on(Box::pin(starting)).unwrap()
}

/// Makes the write of the release's handler, and returns the new balance.
fn post(
    site: &Site,
    member: &Running<Database>,
    reference: &str,
    amount: i32,
) -> Result<i64, Error> {
    let statements =
        [sql(POST, (reference, "cash", amount)), sql(COVERED, ["cash"]).expect_rows(1)];
    let db = member.node().with_key(reference).with_timeout(PATIENCE);
    site.runtime.block_on(db.transaction(statements).into_future())?[1].row()
}
