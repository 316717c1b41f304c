//! Exhaustion of a manager's connections by one address.

use std::time::Duration;

use http::Method;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::https::{Caller, json, stranger};
use crate::seen::Seen;
use crate::silence;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table};

/// Number of idle connections, more than a manager accepts by default.
const IDLE: usize = 4_300;
/// Maximum time for the attack to reach its full effect.
const FILLING: Duration = Duration::from_secs(15);
/// Typical timeout of a supervisor's health check.
const PROBE_AIM: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a login, which includes a password hash.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(25);
const PAUSE: Duration = Duration::from_millis(200);
const TIMES: usize = 5;

/// Observations of three kinds of callers.
struct Views {
    probe: Seen,
    login: Seen,
    neighbour: Seen,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let system = System::start(setup, &[], None).await?;
    let account = system.enrol("carol").await?;
    let to = system.addresses[0].rest;
    let (honest, taker) = (system.caller.clone(), system.caller.at(stranger(0)));
    let login = json(&account.login());
    let log_in = async |caller: &Caller| {
        let connection = caller.connect(to).await?;
        let (status, _) = connection.send(Method::POST, "/login", None, login.clone()).await?;
        anyhow::ensure!(status.is_success(), "{status}");
        Ok(())
    };
    let look = async |time: Duration| {
        let mut views = Views {
            probe: Seen::new(TIMEOUT),
            login: Seen::new(LOGIN_TIMEOUT),
            neighbour: Seen::new(TIMEOUT),
        };
        let end = Instant::now() + time;
        for turn in 0.. {
            if turn >= TIMES && Instant::now() >= end {
                break;
            }
            views.probe.once(async || honest.visit(to, "/livez").await).await;
            views.login.once(async || log_in(&honest).await).await;
            views.neighbour.once(async || taker.visit(to, "/livez").await).await;
            sleep(PAUSE).await;
        }
        views
    };
    let before = look(Duration::ZERO).await;

    let mut load = JoinSet::new();
    load.spawn(silence::idle(vec![taker.clone()], to, IDLE));
    let filling = FILLING.min(setup.window / 2);
    sleep(filling).await;
    let during = look(setup.window - filling).await;
    load.shutdown().await;

    let after = look(Duration::ZERO).await;
    let mut row = |what: &str, seen: fn(&Views) -> &Seen, aim| {
        table.add(Row::new("connections", what, [&before, &during, &after].map(seen), aim));
    };
    row(
        "`/livez` from another address",
        |views| &views.probe,
        during.probe.aim(PROBE_AIM, &before.probe),
    );
    let aim = Aim::new("none fails", during.login.all_within(LOGIN_TIMEOUT));
    row("a login from another address", |views| &views.login, aim);
    row(
        "`/livez` from the same address",
        |views| &views.neighbour,
        during.neighbour.aim(PROBE_AIM, &before.neighbour),
    );
    Ok(())
}
