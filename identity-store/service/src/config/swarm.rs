//! Advice for managers in Docker Swarm, where the image has no shell and a stopped manager is
//! started again.

use raft_core_ops::internal::program::Task;

/// Variable that the stack files set to `swarm`.
const DEPLOYMENT: &str = "TELEGRAPH_DEPLOYMENT";

/// Returns the words for a task if this process is part of a stack.
pub(crate) fn scripted(task: Task) -> Option<&'static str> {
    std::env::var_os(DEPLOYMENT).filter(|it| it == "swarm")?;
    Some(match task {
        Task::Run => "deploy/manager.sh",
        Task::Restore => {
            "If a host with the data is down, bring it back. If the data is lost, run \
             `deploy/data.sh list`, and then `deploy/data.sh restore PLACE`. To begin without the \
             old data, run `TELEGRAPH_WAIT_FOR_RESTORE=false deploy/up.sh --no-people`, and then \
             the same with `true`"
        }
        Task::Recover => "`deploy/data.sh recover` shows what is left, and changes nothing",
        Task::StartOthers => {
            "Do not restore again. `docker stack ps --no-trunc STACK` shows why the others do not \
             run"
        }
        Task::DropRival => {
            "`deploy/data.sh recover` shows the data of each host, and changes nothing. For the \
             host of the unwanted cluster, run `deploy/data.sh set-aside HOST`"
        }
        Task::DropData => {
            "While the others have a leader, run `deploy/manager.sh member remove NAME` for this \
             manager, and then `deploy/data.sh set-aside HOST` for its host. It then joins again \
             without its data"
        }
        Task::InstallCertificates => {
            "`deploy/up.sh --no-people` brings the new files to all managers."
        }
    })
}
