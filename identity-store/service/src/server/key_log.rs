//! Tasks of the key log.

use tokio_util::sync::CancellationToken;

use crate::edge::state::Edge;
use crate::server::tasks::Tasks;
use crate::storage::data_dir::KEY_LOG_HEAD;

pub(super) fn start(edge: &Edge, tasks: &Tasks, stop: &CancellationToken) {
    let (edge, stop) = (edge.clone(), stop.clone());
    tasks.spawn_fallible("the key log", async move {
        let (api, path) = (&edge.api, edge.data_dir.join(KEY_LOG_HEAD));
        let signing = api.notary.run(api.node.clone(), api.reader.clone(), path, stop.clone());
        let filling = async { Ok(stop.run_until_cancelled(api.resume_filling()).await) };
        tokio::try_join!(Box::pin(signing), Box::pin(filling)).map(drop)
    });
}
