//! Times of the page, measured in the browser. They depend on the machine, so the gate leaves them
//! out.

use telegraph_system_tests::site::Site;

use super::browser::Browser;

#[test]
#[ignore = "a measurement: faces.sh speed"]
fn the_page_is_quick_with_100_000_messages_in_200_conversations() {
    let (site, mut counts) = (Site::start(&[]), vec![450; 199]);
    counts.push(10_450);
    site.fill(&counts);
    let mut program = site.web("alice");
    let page = Browser::open(&mut program);
    let first_paint = |_| {
        page.see("#m100000", "").until("$$('#list li').length == 200").reload();
        let paint = "performance.getEntriesByName('first-contentful-paint')[0].startTime";
        page.until(paint).eval(paint)
    };
    let paints = (0..10).map(first_paint).collect();
    page.see("#m100000", "").eval(include_str!("stopwatch.js"));
    for index in 0..40 {
        let entry = format!("[data-whom=user{}]", if index % 2 == 0 { index * 5 } else { 199 });
        page.click(&entry, "").see(&format!("{entry}[aria-current]"), "");
    }
    for key in "See you at nine\n".repeat(10).chars() {
        page.keys(&key.to_string()).eval("frame()");
    }
    let mut times = page.eval("times");
    times["first paint"] = paints;
    let report = |(name, bound): (&str, f64)| {
        let mut all: Vec<f64> = serde_json::from_value(times[name].clone()).unwrap();
        all.sort_by(f64::total_cmp);
        let [median, high, most] = [50, 95, 100].map(|it| all[(all.len() * it).div_ceil(100) - 1]);
        println!("{name}: median {median:.0}, p95 {high:.0}, most {most:.0} ms of {}", all.len());
        high < bound
    };
    assert_eq!(
        [("first paint", 300.0), ("open", 150.0), ("key", 50.0), ("send", 50.0)].map(report),
        [true; 4]
    );
}
