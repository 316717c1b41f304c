//! A service that keeps its SQL, as its operator and its callers see it.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _, read_to_string};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use telegraph_test_support::{
    PATIENCE, Process, assert_no_crash, built, clean_command, eventually, free_address, shown,
};
use tempfile::TempDir;

const POSTINGS: &str = "SELECT account, amount FROM postings ORDER BY rowid";

/// A working directory for one node. Its commands find the data directory by its variable.
struct Site {
    program: &'static str,
    directory: TempDir,
    http: SocketAddr,
}

impl Site {
    fn new() -> Site {
        Site {
            program: "examples/sql_ledger",
            directory: TempDir::new().unwrap(),
            http: free_address(),
        }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = clean_command(built(self.program));
        command.args(words).current_dir(&self.directory).stdin(Stdio::null());
        command.env("LEDGER_DATA_DIR", "node").env("BOARD_DATA_DIR", "node");
        command.env("TMPDIR", self.directory.path());
        command
    }

    fn start(&self) -> Process {
        self.start_with(|_| {})
    }

    fn start_with(&self, prepare: impl FnOnce(&mut Command)) -> Process {
        let http = self.http.to_string();
        let mut serve = self.command(&["serve", "--dev", "--db", "ledger.db", "--http", &http]);
        prepare(&mut serve);
        let mut node = Process::of(serve, self.directory.path().join("log"));
        node.start();
        eventually("its tables", || {
            node.assert_running();
            let answer = self.command(&["cluster", "query", "SELECT 1"]).output().unwrap();
            answer.status.success().then_some(())
        });
        node
    }

    /// Runs an operator's command that must end with `code`. Returns its output, or else its error.
    #[track_caller]
    fn ends(&self, words: &[&str], code: i32) -> String {
        let output = self.command(&["cluster"]).args(words).output().unwrap();
        assert_no_crash(&output);
        assert_eq!(output.status.code(), Some(code), "{}", shown(&output));
        String::from_utf8(if code == 0 { output.stdout } else { output.stderr }).unwrap()
    }

    #[track_caller]
    fn fails(&self, words: &[&str], code: i32, why: &str) {
        let error = self.ends(words, code);
        assert!(error.contains(why), "{error}");
    }

    #[track_caller]
    fn lines(&self, words: &[&str]) -> Vec<Value> {
        self.ends(words, 0).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Returns the HTTP status of a posting.
    fn post(&self, reference: &str, amount: i32) -> u16 {
        let body = json!({"reference": reference, "account": "ada", "amount": amount}).to_string();
        let head = "POST /postings HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length:";
        let stream = self.request(&format!("{head} {}\r\n\r\n{body}", body.len()));
        read_to_string(stream).unwrap().split(' ').nth(1).unwrap().parse().unwrap()
    }

    fn request(&self, text: &str) -> TcpStream {
        let mut stream = eventually("the port", || TcpStream::connect(self.http).ok());
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(text.as_bytes()).unwrap();
        stream
    }
}

#[test]
fn an_operator_reads_and_writes_through_the_running_node() {
    let site = Site::new();
    site.fails(&["query", POSTINGS], 69, "no node runs");
    site.fails(&["execute", "DELETE FROM postings"], 69, "no node runs");
    let mut node = site.start();

    let two = "-- a gift\nINSERT INTO postings VALUES ('1', 'ada', 5), ('2', 'a;b', 7);
        UPDATE postings SET amount = amount + 1 WHERE account = 'ada' RETURNING amount;";
    let effects = [json!({"changed": 2, "rows": []}), json!({"changed": 1, "rows": [[6]]})];
    assert_eq!(site.lines(&["execute", two]), effects);
    let rows = [json!({"account": "ada", "amount": 6}), json!({"account": "a;b", "amount": 7})];
    assert_eq!(site.lines(&["query", POSTINGS]), rows);

    let odd = "SELECT NULL z, 0.5 r, -1e999 i, x'00ff' b, CAST(x'ff' AS TEXT) t";
    let line = r#"{"z":null,"r":0.5,"i":{"real":"-inf"},"b":{"hex":"00ff"},"t":{"text_hex":"ff"}}"#;
    assert_eq!(site.ends(&["query", odd], 0).trim_end(), line);

    for (command, sql, why) in [
        ("query", "DELETE FROM postings", "`execute` changes rows"),
        ("query", "WITH a AS (SELECT 1) DELETE FROM postings", "`execute` changes rows"),
        ("query", "SELECT 1; DELETE FROM postings", "give one SELECT"),
        ("query", "SELECT * FROM posting", "no such table: posting"),
        ("query", "SELECT zeroblob(4000000)", "add a LIMIT"),
        ("query", "SELEC 1", "near \"SELEC\": syntax error"),
        ("query", "SELECT \"acount\" FROM postings", "no such column: acount"),
        ("query", "PRAGMA hard_heap_limit = 1", "only reads"),
        ("query", "EXPLAIN PRAGMA hard_heap_limit = 1", "only reads"),
        ("query", "PRAGMA wal_checkpoint", "only reads"),
        ("query", "PRAGMA tabel_list", "no such pragma"),
        ("query", "VACUUM INTO 'copy.db'", "only reads"),
        ("execute", "DELETE FROM postings WHERE \"acount\" != 'ada'", "no such column: acount"),
        ("execute", "BEGIN; DELETE FROM postings", "can only enclose"),
        ("execute", "BEGIN; DELETE FROM postings; ROLLBACK", "can only enclose"),
        ("execute", "fix.sql", "use --file fix.sql"),
        ("execute", " ", "no statement"),
        ("execute", "DROP TABLE postings", "in a migration"),
        ("execute", "DELETE FROM postings; DELETE postings", "statement 1: near"),
        ("execute", "DELETE FROM postings; SELECT abs(1 << 63)", "integer overflow"),
        ("execute", "UPDATE postings SET account = 'secret' WHERE nothing_", "no such column"),
    ] {
        site.fails(&[command, sql], 1, why);
    }
    assert_eq!(site.lines(&["query", POSTINGS]), rows);

    assert!(node.terminate().success());
    assert!(node.log().contains("execute") && !node.log().contains("secret"), "{}", node.log());
}

#[test]
fn a_query_explains_checks_numbers_repeated_names_and_ends_at_its_timeout() {
    let site = Site::new();
    let _node = site.start();
    for verb in ["SELECT *", "DELETE"] {
        let explain = format!("EXPLAIN QUERY PLAN {verb} FROM postings WHERE account = 'ada'");
        assert!(site.ends(&["query", &explain], 0).contains("SEARCH postings"));
    }
    assert_eq!(site.lines(&["query", "PRAGMA table_info(postings)"])[1]["name"], "account");
    assert_eq!(
        site.lines(&["query", "PRAGMA integrity_check"]),
        [json!({"integrity_check": "ok"})]
    );
    assert_eq!(site.lines(&["query", "PRAGMA journal_mode"]), [json!({"journal_mode": "wal"})]);

    let names = r#"SELECT 1 a, 2 a, 3 "a:1", 4 "b""c", 5 "d`e""#;
    let row = json!({"a": 1, "a:1": 2, "a:1:1": 3, "b\"c": 4, "d`e": 5});
    assert_eq!(site.lines(&["query", names]), [row]);

    let endless = "WITH RECURSIVE r AS (SELECT 1 UNION ALL SELECT 1 FROM r) SELECT count(*) FROM r";
    site.fails(&["query", endless, "--timeout", "2s"], 1, "raise --timeout");
}

#[test]
fn sql_is_read_from_files_and_standard_input_as_people_save_it() {
    let site = Site::new();
    let _node = site.start();
    let file = site.directory.path().join("fix.sql");
    let script = "-- A gift.\nBEGIN IMMEDIATE;\nINSERT INTO postings
        VALUES (hex(randomblob(8)), 'zoë', 5);\nCOMMIT;\n";
    let marked = format!("\u{feff}{}", script.replace('\n', "\r\n"));
    let wide = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();

    for bytes in [script.into(), script.replace('\n', "\r").into_bytes(), marked.into(), wide] {
        fs::write::<_, Vec<u8>>(&file, bytes).unwrap();
        let effect = site.lines(&["execute", "--file", "fix.sql", "--timeout", "10min"]);
        assert_eq!(effect, [json!({"changed": 1, "rows": []})]);

        let mut piped = site.command(&["cluster", "execute", "-"]);
        let output = piped.stdin(fs::File::open(&file).unwrap()).output().unwrap();
        assert!(output.status.success(), "{}", shown(&output));
    }

    fs::write(&file, "DELETE FROM postings \0 WHERE amount = 0").unwrap();
    site.fails(&["execute", "--file", "fix.sql"], 1, "NUL");
    site.fails(&["execute"], 2, "required");
    site.fails(&["execute", "SELECT 1", "--file", "fix.sql"], 2, "cannot be used with");
    fs::write(&file, "SELECT count(*) n FROM postings WHERE account = 'zoë';\r\n").unwrap();
    assert_eq!(site.lines(&["query", "--file", "fix.sql"]), [json!({"n": 8})]);
}

#[test]
fn the_log_shows_the_statements_of_callers_with_their_parameters_and_no_seed() {
    let site = Site::new();
    let _node = site.start();
    for (reference, amount, status) in [("a", 5, 200), ("a", 5, 200), ("a", 6, 422), ("b", -9, 409)]
    {
        assert_eq!(site.post(reference, amount), status, "{reference} {amount}");
    }

    let log = site.lines(&["log"]);
    let [migration, _, paid, overdrawn] = &log[..] else { panic!("{log:?}") };
    let tables = migration["command"]["sql"].as_str().unwrap();
    assert!(tables.starts_with("CREATE TABLE"));
    assert_eq!(migration["command"], json!({"migration": 1, "sql": tables}));
    assert_eq!(migration["reply"], "migrated");

    let insert = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
    let check = &paid["command"][1]["sql"];
    let statements = json!([
        {"sql": insert, "parameters": ["a", "ada", 5]},
        {"sql": check, "parameters": ["ada"], "expect_rows": 1},
    ]);
    assert_eq!(paid["command"], statements);
    assert_eq!(paid["reply"], json!([{"changed": 1, "rows": []}, {"changed": 0, "rows": [[5]]}]));
    let why = "nothing was changed, because statement 1 has found 0 rows";
    assert_eq!(overdrawn["reply"], json!({"rejected": why}));
}

#[test]
fn a_backup_passes_its_trial_and_an_export_can_be_imported() {
    let site = Site::new();
    let _node = site.start();
    site.ends(&["execute", "INSERT INTO postings VALUES ('1', 'ada', 5)"], 0);
    site.ends(&["backup", "first.backup"], 0);
    assert!(site.ends(&["backups", "first.backup", "--try-restore"], 0).contains("restores"));

    let said =
        shown(&site.command(&["cluster", "export", "ledger.db", "plain.db"]).output().unwrap());
    assert!(said.contains("the state up to T") && said.contains("number 2"), "{said}");
    assert!(!said.contains("warning"), "{said}");
    site.fails(&["export", "ledger.db", "plain.db.age"], 1, "would not be encrypted");
    site.fails(&["export", "ledger.db", "plain.db"], 1, "exists");

    let other = Site::new();
    let plain = site.directory.path().join("plain.db");
    let plain = plain.to_str().unwrap();
    other.fails(&["import", plain, "plain.backup"], 2, "--migrations");
    other.fails(&["import", plain, "plain.backup", "--migrations", "3"], 1, "has only 2");
    other.fails(&["import", plain, "a.age", "--migrations", "2"], 1, "would not be encrypted");
    other.fails(&["restore", plain, "--dev"], 1, "the command `import`");
    other.fails(&["import", plain, "plain.backup", "--migrations", "1"], 1, "--trust-number");
    other.ends(&["import", plain, "plain.backup", "--migrations", "2"], 0);
    other.ends(&["restore", "plain.backup", "--dev"], 0);
    let _restored = other.start();

    // No key knows this reference.
    assert_eq!(other.post("1", 5), 409);
    assert_eq!(other.lines(&["query", POSTINGS]), [json!({"account": "ada", "amount": 5})]);
}

#[test]
fn an_operators_write_is_applied_once_for_its_key() {
    let site = Site::new();
    let _node = site.start();
    assert_eq!(site.post("gift", 5), 200);

    let double = "UPDATE postings SET amount = amount * 2 RETURNING amount";
    for _ in 0..2 {
        let effect = site.lines(&["execute", double, "--key", "gift"]);
        assert_eq!(effect, [json!({"changed": 1, "rows": [[10]]})]);
    }
    site.fails(&["execute", "DELETE FROM postings", "--key", "gift"], 1, "a different request");
    assert_eq!(site.lines(&["query", POSTINGS]), [json!({"account": "ada", "amount": 10})]);
}

#[test]
fn a_database_that_is_newer_than_a_restored_backup_is_kept_and_can_be_imported() {
    let site = Site::new();
    let mut node = site.start();
    assert_eq!(site.post("a", 5), 200);
    let older = site.lines(&["backup", "older.backup", "--json"]).remove(0)["last"].take();
    assert_eq!(site.post("b", 7), 200);
    assert!(node.terminate().success());

    let export = site.command(&["cluster", "export", "ledger.db", "plain.db"]).output().unwrap();
    assert!(shown(&export).contains("may lack writes"), "{}", shown(&export));

    let restore = |words: &[&str]| {
        fs::remove_dir_all(site.directory.path().join("node")).unwrap();
        let output = site.command(&["cluster", "restore", "--dev"]).args(words).output().unwrap();
        assert!(output.status.success(), "{}", shown(&output));
        String::from_utf8(output.stderr).unwrap()
    };
    let count_after_start = || {
        let mut node = site.start();
        let postings = site.lines(&["query", POSTINGS]);
        assert!(node.terminate().success());
        postings.len()
    };

    restore(&["older.backup"]);
    let serve = ["serve", "--dev", "--db", "ledger.db", "--http", "127.0.0.1:0"];
    let refusal = site.command(&serve).output().unwrap();
    assert_eq!(refusal.status.code(), Some(2), "{}", shown(&refusal));
    assert!(shown(&refusal).contains("`import` the newest store"), "{}", shown(&refusal));

    site.ends(&["import", "ledger.db", "own.backup", "--migrations", "2"], 0);
    assert_eq!(restore(&["own.backup"]), "");
    assert_eq!(count_after_start(), 2);

    restore(&["older.backup", "--until", &format!("T{}-I{}", older["term"], older["index"])]);
    assert_eq!(count_after_start(), 1);
}

#[test]
fn a_start_with_wrong_settings_ends_with_their_exit_code() {
    let site = Site::new();
    let mut serve = site.command(&["serve", "--db", "ledger.db", "--http", "127.0.0.1:0"]);
    let output = serve.args(["--dev", "--bootstrap-expect", "3"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{}", shown(&output));
    assert!(shown(&output).contains("ledger: --dev runs a single node"), "{}", shown(&output));
}

#[test]
fn a_statement_that_is_far_too_slow_never_enters_the_log() {
    let site = Site::new();
    let mut node = site.start();
    let joins = ", d".repeat(15);
    let slow = format!("WITH d AS (VALUES (0), (1), (2), (3), (4)) SELECT count(*) FROM d{joins}");

    let mut execute = site.command(&["cluster", "execute", &slow, "--timeout", "1h"]);
    let waiting = execute.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    eventually("it has its turn", || {
        let metrics = read_to_string(site.request("GET /metrics HTTP/1.0\r\n\r\n")).unwrap();
        metrics.contains("raft_turns_total{cause=\"join\"} 1").then_some(())
    });
    node.kill();
    let said = shown(&waiting.wait_with_output().unwrap());
    assert!(said.contains("the outcome is unknown"), "{said}");

    let _restarted = site.start();
    site.fails(&["execute", &slow, "--timeout", "6s"], 1, "check its joins");
    assert_eq!(site.post("gift", 5), 200);
    assert!(site.ends(&["compare"], 0).contains("All members have the same rows"));
}

#[test]
#[ignore = "needs faketime: .ci/run tool-tests"]
fn writes_and_reads_agree_on_the_time_after_a_clock_was_corrected() {
    let site = Site::new();
    let clock = site.directory.path().join("clock");
    fs::write(&clock, "-2h").unwrap();
    let _node = site.start_with(|serve| {
        serve.env("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1");
        serve.env("FAKETIME_TIMESTAMP_FILE", &clock).env("FAKETIME_CACHE_DURATION", "1");
        serve.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    });

    let lag = || {
        let written = site.lines(&["execute", "SELECT unixepoch()"])[0]["rows"][0][0].as_u64();
        UNIX_EPOCH.elapsed().unwrap().as_secs().abs_diff(written.unwrap())
    };
    assert!(lag() > 7000);
    fs::write(&clock, "+0").unwrap();
    eventually("a write has the date", || (lag() < 60).then_some(()));
}

#[test]
fn the_board_sends_an_event_for_each_notice() {
    let site = Site { program: "examples/sql_board", ..Site::new() };
    let mut node = site.start();
    let mut events = BufReader::new(site.request("GET /events HTTP/1.0\r\n\r\n")).lines();
    let mut has_event = |name: &str| events.any(|line| line.unwrap().contains(name));
    assert!(has_event("event: Reread"));

    // The first change may be one of a batch that was under way, and so come as `Reread`.
    for id in ["1", "2"] {
        let posting = site.request("POST /notices HTTP/1.0\r\ncontent-length: 5\r\n\r\nLunch");
        assert!(read_to_string(posting).unwrap().ends_with(id));
    }
    assert!(has_event("event: Inserted"));
    assert!(node.terminate().success());
}

#[test]
fn a_restore_gets_past_a_statement() {
    let site = Site::new();
    let mut node = site.start();
    let careless = "DELETE FROM postings";
    site.ends(&["execute", "INSERT INTO postings VALUES ('1', 'ada', 5)"], 0);
    site.ends(&["execute", careless], 0);
    node.kill();

    site.ends(&["backup", "whole.backup"], 0);
    let last = site.lines(&["log", "--backup", "whole.backup", "--proposed"]).pop().unwrap();
    assert_eq!(last["command"], json!([{"sql": careless}]));

    let other = Site::new();
    let before = other.directory.path().join("before.backup");
    let position = last["position"].as_str().unwrap();
    site.ends(&["backup", before.to_str().unwrap(), "--before", position], 0);
    other.ends(&["restore", "before.backup", "--dev"], 0);
    let _restored = other.start();
    other.ends(&["execute", "UPDATE postings SET amount = amount + 1"], 0);
    assert_eq!(other.lines(&["query", POSTINGS]), [json!({"account": "ada", "amount": 6})]);
}
