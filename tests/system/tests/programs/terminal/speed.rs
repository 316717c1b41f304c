//! Times of the screen. They depend on the machine, so the gate leaves them out.

use std::time::Instant;

use telegraph_service::testing::poll;
use telegraph_system_tests::site::{Site, patience};

#[test]
#[ignore = "a measurement: faces.sh terminal::speed"]
fn the_speed_of_opening_depends_little_on_the_history_and_on_attaching() {
    let site = Site::start(&[]);
    let count = std::env::var("MESSAGES").map_or(100_000, |it| it.parse().unwrap());
    site.fill(&[100, count]);
    let (own, attached) = (site.chat("alice", &[]), site.attach("en"));
    let medians = [own.see("Quit"), attached.see("Quit")].map(|screen| {
        let open = |last: usize| {
            let (start, sign) = (Instant::now(), format!("#{last}"));
            let is_open = || screen.screen().contents().split_whitespace().any(|it| it == sign);
            screen.keys("\x0e");
            poll(patience(), 1, || is_open().then(|| start.elapsed())).unwrap()
        };
        let times: (Vec<_>, Vec<_>) = (0..21).map(|_| (open(100), open(100 + count))).unzip();
        [times.0, times.1].map(|mut all| *all.select_nth_unstable(10).1)
    });
    println!("own and attached, among 100 and {count} messages: {medians:.0?}");
    assert!(medians.as_flattened().iter().all(|it| *it < 3 * medians[0][0]));
}
