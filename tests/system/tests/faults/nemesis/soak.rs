//! Hours of load without a restart. Pauses, clock steps and partitions recur, so that connections,
//! circuits, elections and snapshots are made and ended all the time.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, Instant};

use super::client_faults::{OF_THE_RELAY, PASSING};
use super::site::{CLIENTS, MANAGERS, Site};
use super::target::Target as _;
use super::{faults, relay};

/// Resources with their units, and the growth that is noise beyond a tenth.
const RESOURCES: [(&str, u64); 4] =
    [("memory, MiB", 4), ("descriptors", 4), ("threads", 4), ("disk, MiB", 8)];
const DISK: usize = 3;
/// Time in which each manager must free a file of its log. The log grows little faster than noise.
const PURGED_WITHIN: Duration = Duration::from_secs(7200);

pub(crate) fn run(mut site: Site, duration: Duration) {
    let begun = Instant::now();
    // Highest use in each quarter of the time, by resource and host.
    let mut peaks: BTreeMap<(usize, u8), [u64; 4]> = BTreeMap::new();
    let mut purged = BTreeSet::new();
    let faults = [OF_THE_RELAY, &faults::passing(), PASSING].concat();
    for (cycle, fault) in (1..).zip(faults.iter().cycle()) {
        let quarter = (4 * begun.elapsed().as_secs() / duration.as_secs()) as usize;
        if quarter > 3 {
            break;
        }
        println!("cycle {cycle}: {}", fault.0);
        let [made, before] = relay::carried();
        site.endure(*fault);
        site.linger(9000, 11_000);
        let [circuits, bytes] = relay::carried();
        println!("the relay has carried {bytes} bytes in {circuits} circuits");
        assert!(bytes > before, "messages have passed the relay by");
        assert!(circuits > made || fault.0 != "relay-resets-calls", "no circuit has ended");
        for host in MANAGERS.into_iter().chain(CLIENTS).chain(relay::CLIENTS).chain([relay::HOST]) {
            let uses = measure(&site, host);
            println!("{} s, host {host}: {uses:?}", begun.elapsed().as_secs());
            for (resource, used) in uses.into_iter().enumerate() {
                let peaks = peaks.entry((resource, host)).or_default();
                peaks[quarter] = used.max(peaks[quarter]);
                if resource == DISK && peaks.iter().any(|peak| *peak > used + RESOURCES[DISK].1) {
                    purged.insert(host);
                }
            }
        }
    }
    println!("| resource | host | highest in each quarter |\n|---|---|---|");
    for ((resource, host), peaks) in &peaks {
        println!("| {} | {host} | {peaks:?} |", RESOURCES[*resource].0);
    }
    site.finish();
    assert!(duration < PURGED_WITHIN || purged.len() == MANAGERS.len(), "only {purged:?} purge");
    for ((resource, host), peaks) in peaks {
        // Caches fill and files reach their size in the first half.
        let ((name, noise), early) = (RESOURCES[resource], peaks[0].max(peaks[1]));
        assert!(!peaks.contains(&0), "the soak is too short");
        assert!(peaks[3] <= early + early / 10 + noise, "host {host} grows in {name}: {peaks:?}");
    }
}

/// Returns the use of each resource. The disk of a client is left out: it keeps all messages.
fn measure(site: &Site, host: u8) -> Vec<u64> {
    let process = format!("/proc/{}", site.supervisor.pid(host).as_raw_pid());
    let status = fs::read_to_string(format!("{process}/status")).unwrap();
    let field = |name| {
        let value = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        value.trim().trim_end_matches(" kB").parse::<u64>().unwrap()
    };
    let descriptors = fs::read_dir(format!("{process}/fd")).unwrap().count() as u64;
    let disk = site.volumes.get(usize::from(host) - 1).map(|it| it.used_bytes().div_ceil(1 << 20));
    let memory = field("RssAnon:").div_ceil(1024);
    [memory, descriptors, field("Threads:")].into_iter().chain(disk).collect()
}
