//! What the host and the manager use. It may change in any release.

pub mod admin {
    pub use crate::admin::*;
}

pub mod backup {
    pub use crate::backup::*;
}

pub mod certs {
    pub use crate::certs::*;
}

pub mod cli {
    pub use crate::cli::*;
}

pub mod clock {
    pub use crate::clock::*;
}

pub mod commands {
    pub use crate::commands::*;
}

pub mod doctor {
    pub use crate::doctor::*;
}

pub mod embedded {
    pub use crate::embedded::*;
}

pub mod exit {
    pub use crate::exit::*;
}

pub mod http {
    pub use crate::http::*;
}

pub mod life {
    pub use crate::life::*;
}

pub mod program {
    pub use crate::program::*;
}

pub mod settings {
    pub use crate::settings::*;
}

pub mod sources {
    pub use crate::sources::*;
}

pub mod tasks {
    pub use crate::tasks::*;
}
