//! Enumerates every state that a power loss may leave on a disk (as in "Finding Crash-Consistency
//! Bugs with Bounded Black-Box Crash Testing", OSDI'18).

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::disk::sim::SimDisk;
use crate::disk::sim::inode::Inode;
use crate::disk::sim::random::Random;
use crate::disk::sim::state::{apply_names, lock_state};

impl SimDisk {
    /// Returns every disk that a power loss may leave now, without duplicates: any subset of the
    /// unsynced changes of names, any subset of the unsynced sectors, and for a file that grew the
    /// old length, the new length and those between that make a difference. If there are more than
    /// `most`, returns a random sample of that size.
    pub fn survivors(&self, most: usize, seed: u64) -> Vec<SimDisk> {
        let mut random = Random::new(seed);
        let state = self.state();
        let mut names = BTreeSet::from([state.durable_names.clone()]);
        for change in &state.pending_names {
            for mut changed in names.clone() {
                apply_names(&mut changed, change);
                names.insert(changed);
            }
        }
        let mut left: Vec<(BTreeMap<PathBuf, u64>, BTreeMap<u64, Inode>)> = Vec::new();
        for names in names {
            let mut contents = vec![BTreeMap::new()];
            let ids: BTreeSet<u64> = names.values().copied().collect();
            for (id, inode) in state.inodes.iter().filter(|(id, _)| ids.contains(id)) {
                let possible = inode.survivors(&mut random);
                contents = contents
                    .into_iter()
                    .flat_map(|others: BTreeMap<u64, Inode>| {
                        possible.iter().map(move |one| {
                            let mut all = others.clone();
                            all.insert(*id, Inode::durable(one.clone()));
                            all
                        })
                    })
                    .collect();
            }
            left.extend(contents.into_iter().map(|contents| (names.clone(), contents)));
        }
        while left.len() > most {
            left.swap_remove(random.below(left.len() as u64) as usize);
        }
        let next_id = state.next_id;
        drop(state);
        let disks = left.into_iter().map(|(names, inodes)| {
            let disk = SimDisk::new(seed);
            let mut state = lock_state(&disk.shared);
            state.inodes = inodes;
            state.durable_names = names.clone();
            state.names = names;
            state.next_id = next_id;
            drop(state);
            disk
        });
        disks.collect()
    }
}
