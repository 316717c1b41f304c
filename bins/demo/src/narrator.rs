//! Output of the story in plain words, with the duration of each step.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use telegraph_service::testing::Cluster;

use crate::cluster;
use crate::report::Report;

/// Prints to stdout, or to stderr if stdout is reserved for JSON.
#[derive(Debug)]
pub(crate) struct Narrator {
    json: bool,
    step: Instant,
}

impl Narrator {
    pub(crate) fn new(json: bool) -> Self {
        Self { json, step: Instant::now() }
    }

    /// Prints a heading and restarts the timer.
    pub(crate) fn chapter(&mut self, title: &str) {
        self.line(&format!("\n── {title}"));
        self.step = Instant::now();
    }

    /// Prints an explanation for readers who do not know the subject.
    pub(crate) fn explain(&mut self, text: &str) {
        self.line(&format!("   {text}"));
    }

    /// Prints a checked result, with the time since the previous one.
    pub(crate) fn done(&mut self, text: &str) {
        let took = self.step.elapsed();
        self.done_in(text, took);
    }

    /// Prints a checked result with its own duration, for steps that ran in parallel.
    pub(crate) fn done_in(&mut self, text: &str, took: Duration) {
        let took = pretty(took);
        self.line(&format!("   ✔ {text:<68} {took:>9}"));
        self.step = Instant::now();
    }

    /// Prints the final table and, if requested, the JSON object.
    pub(crate) fn close(&mut self, report: &Report) {
        self.line("\n── What came of it");
        for (name, value) in report.rows() {
            self.line(&format!("   {name:<28} {value}"));
        }
        let verdict = if report.holds() {
            "\nEverything above was checked, not assumed: it holds."
        } else {
            "\nNOT everything held: see the table."
        };
        self.line(verdict);
        if self.json {
            match serde_json::to_string(report) {
                Ok(text) => print(&mut io::stdout().lock(), &text),
                Err(error) => self.line(&format!("the report cannot be printed: {error}")),
            }
        }
    }

    /// Prints how to use the managers that are left running.
    pub(crate) fn explain_keeping(&mut self, cluster: &Cluster) {
        let managers = cluster.addresses().join(" --manager ");
        let ca = cluster::ca_file(cluster).display().to_string();
        let base = format!("telegraph --manager {managers} --ca {ca}");
        self.line("\n── The managers keep running. In another terminal (NAME is yours to choose):");
        self.line(&format!("   {base} --profile ./NAME register NAME"));
        self.line("   telegraph --profile ./NAME run          # stay online; type: @OTHER hello");
        self.line("   telegraph --profile ./NAME send OTHER hello");
        self.line(
            "   `telegraph` is `cargo run --release -p telegraph-client --`. Ctrl-C ends the demo.",
        );
    }

    /// Prints the error that ended the story.
    pub(crate) fn broke_off(&mut self, error: &anyhow::Error) {
        print(&mut io::stderr().lock(), &format!("\n✘ the demo broke off: {error:#}"));
    }

    fn line(&mut self, text: &str) {
        if self.json {
            print(&mut io::stderr().lock(), text);
        } else {
            print(&mut io::stdout().lock(), text);
        }
    }
}

/// A closed output (`| head`) must not stop the checks.
fn print(to: &mut dyn Write, text: &str) {
    let _ = writeln!(to, "{text}");
    let _ = to.flush();
}

fn pretty(time: Duration) -> String {
    if time < Duration::from_secs(1) {
        format!("{:.1} ms", time.as_secs_f64() * 1000.0)
    } else {
        format!("{:.2} s", time.as_secs_f64())
    }
}
