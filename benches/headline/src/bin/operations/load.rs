//! Callers that each wait for a reply before their next call.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::BoxFuture;
use raft_core::testing::Random;
use raft_core_headline::in_turn;
use tokio::task::JoinSet;

use crate::bench::Bench;
use crate::figure::Figure;

pub(crate) const CALLERS: usize = 64;

/// Takes the number of the caller, and a random number.
type Call = Arc<dyn Fn(usize, u64) -> BoxFuture<'static, Result<()>> + Send + Sync>;

/// The calls of one side of a comparison.
pub(crate) struct Side {
    call: Call,
    callers: usize,
}

impl Side {
    /// The callers are spread over the `targets`. Each call gets its target and a random number.
    pub(crate) fn new<T, F>(
        targets: Vec<T>,
        call: impl Fn(T, u64) -> F + Send + Sync + 'static,
    ) -> Side
    where
        T: Clone + Send + Sync + 'static,
        F: Future<Output = Result<()>> + Send + 'static,
    {
        let call = move |caller: usize, random: u64| -> BoxFuture<'static, Result<()>> {
            Box::pin(call(targets[caller % targets.len()].clone(), random))
        };
        Side { call: Arc::new(call), callers: CALLERS }
    }

    pub(crate) fn with_callers(self, callers: usize) -> Side {
        Side { callers, ..self }
    }

    /// Returns the calls per second. Fails if one of them does.
    async fn rate(&self, window: Duration, seeds: &mut Random) -> Result<f64> {
        let began = Instant::now();
        let mut callers = JoinSet::new();
        for caller in 0..self.callers {
            let call = Arc::clone(&self.call);
            let mut random = Random::new(seeds.number());
            callers.spawn(async move {
                let mut calls = 0_u64;
                while began.elapsed() < window {
                    call(caller, random.number()).await?;
                    calls += 1;
                }
                anyhow::Ok(calls)
            });
        }

        let calls = callers.join_all().await.into_iter().sum::<Result<u64>>()?;
        Ok(calls as f64 / began.elapsed().as_secs_f64())
    }
}

/// Lets our side and the baseline take turns, and adds their rates to the figure.
pub(crate) async fn compare(bench: &Bench, figure: Figure, sides: [Side; 2]) -> Result<Figure> {
    compare_in(bench.window, bench, figure, sides).await
}

/// Works like [`compare`], with turns of this duration.
pub(crate) async fn compare_in(
    window: Duration,
    bench: &Bench,
    mut figure: Figure,
    sides: [Side; 2],
) -> Result<Figure> {
    let mut seeds = Random::new(1);
    for round in bench.rounds() {
        let mut rates = [0.0; 2];
        for index in in_turn([0, 1], round) {
            // What the other side has written must not reach the disk during this turn.
            rustix::fs::sync();
            let _warm_up = sides[index].rate(window / 5, &mut seeds).await?;
            rates[index] = sides[index].rate(window, &mut seeds).await?;
        }
        figure.add(rates[0], rates[1]);
    }
    Ok(figure)
}
