//! The law about two versions of a machine.

use crate::testing::suite::bench::{Bench, Open, same_images, same_replies, write};
use crate::testing::suite::laws::applying::singly;

const REMEDY: &str = "The new `apply` must treat an old command as the old one did, followed by \
                      `decode_state`. Make new behaviour depend on `context.version`";

/// After each command, compares a conversion of the old state with a new machine that has applied
/// all commands itself. `bench` opens the new version.
pub(in crate::testing::suite) fn upgrade(
    bench: &mut Bench<'_>,
    open_old: &mut Open,
) -> Result<(), String> {
    let (mut early, mut late) = (bench.fresh()?, bench.fresh()?);
    let mut old = bench.fresh_of(open_old)?;
    for step in bench.batches.iter().flat_map(singly) {
        let Some(entry) = step.entries.first() else { continue };
        let what = format!("members that were upgraded before and after {}", entry.position);
        let replies = (early.apply(&step)?, old.apply(&step)?);
        late.restore(&write(old.capture()?)?, &[])?;
        let images = (bench.see(&mut early)?.image, bench.see(&mut late)?.image);
        same_replies(&what, &replies.0, &replies.1)
            .and_then(|()| same_images(&what, &images.0, &images.1))
            .map_err(|difference| format!("{difference}. {REMEDY}"))?;
    }
    Ok(())
}
