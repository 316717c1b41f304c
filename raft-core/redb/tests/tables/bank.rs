//! A state machine whose tables must agree, and the laws of all state machines.

use std::collections::BTreeMap;

use raft_core::Context;
use raft_core::command::codec;
use raft_core::testing::{MachineSuite, Random};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Store, Table};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(super) struct Bank {
    pub(super) balances: Table<String, i64>,
    pub(super) journal: Table<u64, Payment>,
}

/// Account and amount.
pub(super) type Payment = (String, i64);

pub(super) fn payment(number: u64) -> Payment {
    (format!("account {}", number % 7), (number % 5) as i64 - 2)
}

impl RedbMachine for Bank {
    type Command = Payment;
    /// Number of payments so far.
    type Reply = u64;

    fn apply(&mut self, payment: Payment, _: &Context) -> Result<u64, MachineError> {
        let balance = self.balances.remove(&payment.0)?.unwrap_or(0) + payment.1;
        if balance != 0 {
            self.balances.insert(&payment.0, &balance)?;
        }
        let last = self.journal.iter().next_back().transpose()?.map_or(0, |(number, _)| number);
        self.journal.insert(&(last + 1), &payment)?;
        self.journal.len()
    }
}

impl RedbQueries for Bank {
    type Query = String;
    type Found = i64;

    fn query(&self, account: String) -> Result<i64, MachineError> {
        assert!(!account.is_empty());
        self.balances.get(&account)?.ok_or_else(|| MachineError::new("no such account"))
    }
}

impl Bank {
    /// Asserts that the state is that after the first few [`payment`]s, and returns their number.
    pub(super) fn audit(&self) -> Result<u64, MachineError> {
        let mut balances = BTreeMap::new();
        for (number, row) in (1..).zip(self.journal.iter()) {
            assert_eq!(row?, (number, payment(number)));
            *balances.entry(payment(number).0).or_insert(0) += payment(number).1;
        }
        balances.retain(|_, balance| *balance != 0);
        assert_eq!(self.balances.iter().collect::<Result<BTreeMap<_, _>, _>>()?, balances);
        self.journal.len()
    }
}

#[test]
fn a_store_keeps_the_laws_of_state_machines() {
    let command = |random: &mut Random| match random.below(16) {
        0 => vec![0xff],
        _ => codec::encode(&payment(random.below(35))).unwrap(),
    };
    let suite = MachineSuite::new(|path| Store::<Bank>::new().directory(path), command);
    suite.commands(24).check().unwrap();
}
