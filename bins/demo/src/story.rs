//! The steps of the story. Each step checks its claim before it is printed.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use telegraph_relay::Relay;
use telegraph_sdk::messaging::DeliveryStage;
use telegraph_service::testing::{Cluster, reserve};

use crate::cluster::{self, LEASE};
use crate::narrator::Narrator;
use crate::people::Person;
use crate::report::Report;

/// Time for which the story checks that a message does not arrive.
const A_MOMENT: Duration = Duration::from_millis(700);

/// Runs the story. Returns the report, and the managers and the relay, which are still running.
pub(crate) async fn tell(
    narrator: &mut Narrator,
    managers: usize,
) -> Result<(Report, Cluster, Relay)> {
    let begin = Instant::now();
    let mut report = Report { managers, ..Report::default() };
    let mut cluster = form_cluster(narrator, &mut report).await?;
    let relay = cluster::start_relay(&mut cluster)?;
    let (mut alice, mut bob) = people(narrator, &cluster).await?;
    talk(narrator, &mut alice, &bob).await?;
    away(narrator, &mut alice, &bob).await?;
    lose_the_leader(narrator, &mut report, &mut cluster, &mut alice, &mut bob).await?;
    come_back(narrator, &report, &mut cluster).await?;
    behind_routers(narrator, &relay, &mut alice, &bob).await?;
    count(narrator, &mut report, &cluster, &[&alice, &bob]).await?;
    alice.go_offline().await?;
    bob.go_offline().await?;
    report.elapsed_ms = millis(begin.elapsed());
    Ok((report, cluster, relay))
}

async fn form_cluster(narrator: &mut Narrator, report: &mut Report) -> Result<Cluster> {
    let (all, minority) = (word(report.managers), word((report.managers - 1) / 2));
    narrator.chapter("The managers");
    narrator.explain("A manager keeps the address book: who exists, with which key, and where.");
    narrator.explain(&format!(
        "There are {all}, with the same book, so that any {minority} may break."
    ));
    narrator.explain("What they agree on is on the disks of most before anybody hears \"done\".");
    let cluster = cluster::start(report.managers).await?;
    narrator.done(&format!("{all} managers run, each with a directory and ports of its own"));
    report.leader_before = cluster.leader().await?;
    let leader = report.leader_before;
    narrator.done(&format!("they found each other and elected manager {leader} as leader"));
    cluster.sign_roster().await?;
    narrator.done("their keys are on a signed roster, so that none can pass for another");
    Ok(cluster)
}

async fn people(narrator: &mut Narrator, cluster: &Cluster) -> Result<(Person, Person)> {
    narrator.chapter("Two people");
    narrator.explain("Each makes a key pair; the account is that key, the name a label on it.");
    narrator.explain("Managers get neither the secret key nor the password.");
    let alice = Person::register(cluster, "alice").await?;
    narrator.done("alice registered");
    let bob = Person::register(cluster, "bob").await?;
    narrator.done("bob registered");
    alice.login().await?;
    bob.login().await?;
    narrator.done("both logged in");
    let door = alice.go_online().await?;
    narrator.done(&format!("alice listens at {door} and signed a statement that she does"));
    let door = bob.go_online().await?;
    narrator.done(&format!("bob listens at {door}"));
    alice.sees(&bob.name, true).await?;
    narrator.done("bob appears online to alice");
    Ok((alice, bob))
}

async fn talk(narrator: &mut Narrator, alice: &mut Person, bob: &Person) -> Result<()> {
    narrator.chapter("A message");
    narrator.explain("alice asks a manager where bob is, checks bob's signature on the answer,");
    narrator.explain("and connects to him directly. No manager sees a byte of what follows.");
    let text = "hello bob, can you read this?";
    let id = alice.send(&bob.name, text).await?;
    narrator.done("alice's message is accepted: it is on her disk");
    alice.wait_for(id, DeliveryStage::Delivered).await?;
    ensure!(
        bob.copies(&alice.name, text).await? == 1,
        "bob did not get alice's message exactly once; report this as a bug"
    );
    narrator.done("bob has it on his disk and says so: \"delivered\"");
    bob.accept(&alice.name).await?;
    bob.read_all().await?;
    alice.wait_for(id, DeliveryStage::Read).await?;
    narrator.done("bob accepted her request and read it; alice has the read receipt");
    Ok(())
}

async fn away(narrator: &mut Narrator, alice: &mut Person, bob: &Person) -> Result<()> {
    narrator.chapter("Bob is away");
    narrator
        .explain("There is no mailbox in the middle. What cannot be delivered waits with alice.");
    let before = bob.go_online().await?;
    bob.vanish().await;
    let text = "are you there?";
    let id = alice.send(&bob.name, text).await?;
    let stage = alice.stage_after(id, A_MOMENT).await?;
    ensure!(
        stage < DeliveryStage::Delivered,
        "a message to bob is {stage:?} although he is offline; report this as a bug"
    );
    narrator.done("bob left; alice's message is pending");
    alice.sees(&bob.name, false).await?;
    let lease = LEASE.as_secs();
    narrator.done(&format!("after {lease} s without a heartbeat the managers call bob offline"));
    let after = bob.go_online().await?;
    ensure!(
        before != after,
        "bob got the same port again, but the demo needs a new one; run it again"
    );
    narrator.done(&format!("bob is back, at another address: {after}"));
    alice.wait_for(id, DeliveryStage::Delivered).await?;
    ensure!(
        bob.copies(&alice.name, text).await? == 1,
        "bob did not get the pending message exactly once; report this as a bug"
    );
    narrator.done("the message arrived, once and only once");
    bob.read_all().await?;
    Ok(())
}

async fn lose_the_leader(
    narrator: &mut Narrator,
    report: &mut Report,
    cluster: &mut Cluster,
    alice: &mut Person,
    bob: &mut Person,
) -> Result<()> {
    narrator.chapter("The leader breaks");
    narrator.explain("It is stopped as if its power had failed, with as many others as may break.");
    narrator.explain("The rest notice the silence and elect one of themselves. Messages do not");
    narrator.explain("wait for that: they need no manager once the two people know each other.");
    let broken = Instant::now();
    let stopped = cluster::halt_minority(cluster).await?;
    (report.managers_stopped, report.leader_before) = (stopped.len(), stopped[0]);
    let (count, all) = (word(stopped.len()), word(report.managers));
    narrator.done(&format!("{count} of {all} stopped at once, the leader among them"));
    // The results are printed as they happen. The time of the election is measured by a separate
    // future.
    let (exchanged, elected) = tokio::join!(exchange(cluster, alice, bob), async {
        let leader = cluster.leader().await;
        leader.map(|leader| (leader, broken.elapsed()))
    });
    let (took, was_leaderless) = exchanged?;
    narrator.done_in(
        match was_leaderless {
            true => "there is no leader; alice wrote and bob answered all the same",
            false => "alice wrote and bob answered, while another leader was elected",
        },
        took,
    );
    let (leader, took) = elected?;
    ensure!(
        leader != report.leader_before,
        "the stopped manager is still reported as the leader; report this as a bug"
    );
    narrator.done_in(&format!("manager {leader} was elected by those that are left"), took);
    (report.leader_after, report.failover_ms) = (leader, millis(took));
    let carol = Person::register(cluster, "carol").await?;
    carol.login().await?;
    narrator.done("carol registered and logged in with the managers that are left");
    alice.read_all().await?;
    bob.read_all().await?;
    Ok(())
}

/// Sends a message in each direction. Returns the time taken, and whether there was no leader until
/// both had arrived: an election may be faster than the messages on a busy machine.
async fn exchange(
    cluster: &Cluster,
    alice: &mut Person,
    bob: &mut Person,
) -> Result<(Duration, bool)> {
    let begin = Instant::now();
    let question = alice.send(&bob.name, "is anybody leading?").await?;
    let answer = bob.send(&alice.name, "nobody, and it does not matter").await?;
    alice.wait_for(question, DeliveryStage::Delivered).await?;
    bob.wait_for(answer, DeliveryStage::Delivered).await?;
    Ok((begin.elapsed(), cluster::is_leaderless(cluster)))
}

async fn come_back(narrator: &mut Narrator, report: &Report, cluster: &mut Cluster) -> Result<()> {
    narrator.chapter("What was broken returns");
    narrator.explain("A manager finds its log on disk, asks for what it missed and applies it.");
    cluster.restart().await?;
    narrator.done(&format!("all {} run again", word(report.managers)));
    cluster::digests(cluster).await?;
    narrator.done("all have applied the same changes");
    Ok(())
}

async fn behind_routers(
    narrator: &mut Narrator,
    relay: &Relay,
    alice: &mut Person,
    bob: &Person,
) -> Result<()> {
    narrator.chapter("Behind routers");
    narrator.explain("At home, neither can be reached. Both can reach a relay, which joins them.");
    narrator.explain("It copies what they have encrypted for each other, and stores nothing.");
    let router = reserve(Ipv4Addr::LOCALHOST, 0)?;
    alice.go_behind(router.local_addr()?).await?;
    bob.go_behind(router.local_addr()?).await?;
    narrator.done("both now announce an address that lets no connection in");
    let carried = || {
        let page = relay.metrics();
        page.lines()
            .find_map(|it| it.strip_prefix("telegraph_relay_bytes_total ")?.parse::<u64>().ok())
    };
    let before = carried();
    let id = alice.send(&bob.name, "are you at home?").await?;
    alice.wait_for(id, DeliveryStage::Delivered).await?;
    bob.read_all().await?;
    alice.wait_for(id, DeliveryStage::Read).await?;
    ensure!(carried() > before, "the message did not go through the relay; report this as a bug");
    narrator.done("alice's message and bob's receipt went through the relay");
    Ok(())
}

/// Counts messages in both users' own histories, independent of the results reported earlier.
async fn count(
    narrator: &mut Narrator,
    report: &mut Report,
    cluster: &Cluster,
    people: &[&Person],
) -> Result<()> {
    narrator.chapter("Counting");
    for sender in people {
        for (to, text, id) in sender.sent() {
            report.messages_sent += 1;
            let receiver = people.iter().find(|person| person.name == *to);
            let copies = match receiver {
                Some(receiver) => receiver.copies(&sender.name, text).await?,
                None => 0,
            };
            report.messages_delivered += usize::from(copies > 0);
            report.messages_lost += usize::from(copies == 0);
            report.messages_duplicated += copies.saturating_sub(1);
            report.receipts += usize::from(sender.has_receipt(*id).await?);
        }
    }
    narrator.done("every message looked up in the receiver's history");
    (report.applied_index, report.digests) = cluster::digests(cluster).await?;
    report.digests_equal = report.digests.windows(2).all(|pair| pair[0] == pair[1]);
    narrator.done("every manager's whole state hashed");
    Ok(())
}

fn word(number: usize) -> String {
    let words = ["no", "one", "two", "three", "four", "five"];
    words.get(number).map_or_else(|| number.to_string(), |word| (*word).to_owned())
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
