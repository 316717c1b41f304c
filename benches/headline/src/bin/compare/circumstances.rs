//! Conditions of a measurement: machine, software and parameters.

use std::{fmt, fs};

use serde::Serialize;

const GIB: f64 = (1 << 30) as f64;

/// Conditions of a comparison.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Circumstances {
    /// First line of the output of `etcd --version`.
    pub(crate) etcd: String,
    /// Description of the machine that ran all processes.
    pub(crate) machine: String,
    /// Whether the run was shortened, so that its figures must not be quoted.
    pub(crate) quick: bool,
    pub(crate) key_bytes: usize,
    pub(crate) value_bytes: usize,
    /// Number of keys.
    pub(crate) keys: u64,
    /// Number of entries written before a restart.
    pub(crate) entries: u64,
    /// Number of keys in the part `tables`.
    pub(crate) table_keys: u64,
    /// Seed of the random keys and values.
    pub(crate) seed: u64,
}

/// A machine, as far as its properties are known.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    /// Number of processors that this process may use.
    pub(crate) processors: usize,
    /// Model of the first processor.
    processor_model: Option<String>,
    memory_bytes: Option<u64>,
}

impl Machine {
    /// Returns a description of this machine.
    pub(crate) fn here() -> Machine {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        Machine {
            processors: std::thread::available_parallelism().map_or(1, usize::from),
            processor_model: field(&read("/proc/cpuinfo"), "model name").map(str::to_owned),
            memory_bytes: memory_bytes(&read("/proc/meminfo")),
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} processors", self.processors)?;
        if let Some(model) = &self.processor_model {
            write!(f, " ({model})")?;
        }
        match self.memory_bytes {
            Some(bytes) => write!(f, " and {:.1} GiB of memory", bytes as f64 / GIB),
            None => Ok(()),
        }
    }
}

fn memory_bytes(meminfo: &str) -> Option<u64> {
    let kilobytes: u64 = field(meminfo, "MemTotal")?.strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes * 1024)
}

/// Returns the text after the colon in the first line that begins with `name`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let line = text.lines().find(|line| line.starts_with(name))?;
    line.split_once(':').map(|(_, value)| value.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_says_what_it_is() {
        assert_eq!(field("processor\t: 0\nmodel name\t: A: B\n", "model name"), Some("A: B"));
        assert_eq!(memory_bytes("MemTotal:       2048 kB\nMemFree: 1 kB\n"), Some(2 << 20));
        assert_eq!(memory_bytes("MemFree: 1 kB\n"), None);
        let mut machine = Machine {
            processors: 2,
            processor_model: Some("A".to_owned()),
            memory_bytes: Some(3 << 29),
        };
        assert_eq!(machine.to_string(), "2 processors (A) and 1.5 GiB of memory");
        (machine.processor_model, machine.memory_bytes) = (None, None);
        assert_eq!(machine.to_string(), "2 processors");
        assert!(Machine::here().processors > 0);
    }
}
