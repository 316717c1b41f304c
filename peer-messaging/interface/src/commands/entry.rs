//! The form in which commands and replies are written. Call these macros with parentheses: rustfmt
//! leaves braces alone.

/// Properties of a request that its callers heed.
#[derive(Debug, Default)]
pub struct Traits<'a> {
    /// User that it names.
    pub user: Option<&'a String>,
    pub queue: Queue,
    /// Whether its time depends on the amount of data. Callers then wait without a limit.
    pub is_long: bool,
    /// Whether it can leave something to deliver, and does not wait for that.
    pub starts_delivery: bool,
    /// Whether it can reach another user in any other way.
    pub connects: bool,
    /// Whether it names a file of this machine, which the page must not do.
    pub has_path: bool,
}

/// Earlier requests for which one waits at the prompt.
#[derive(Debug, Default)]
pub enum Queue {
    #[default]
    Store,
    Managers,
    /// Requests about the same user, and messages to that user.
    User,
}

pub(super) trait Reply {
    /// Returns the reply as people read it.
    fn text(&self) -> String;
}

/// Turns each function into a struct of that name, with the parameters as its fields.
///
/// - An `async fn` is a command. Its body becomes `perform`, and returns a `Result` with one of the
///   replies in `OneOf`. `#[user]` names the field in which `@bob` means `bob`, and `#[traits]`
///   sets fields of [`Traits`].
/// - A plain `fn` is a reply. Its body borrows the fields, and becomes `Reply::text`.
macro_rules! entries {
    () => {};
    (
        $(#[doc = $doc:tt])*
        $(#[derive($derive:path)])?
        $(#[user($user:ident)])?
        $(#[traits($($key:ident = $value:expr),+)])?
        async fn $name:ident(
            $client:ident: &Client $(, $(#[$attribute:meta])* $field:ident: $type:ty)* $(,)?
        ) -> OneOf<$($reply:ty),+> $body:block
        $($rest:tt)*
    ) => {
        entries!(@arguments [$($field)*]
            $(#[doc = $doc])*
            $(#[derive($derive)])?
            pub struct $name { $($(#[$attribute])* pub $field: $type),* }
        );

        impl $name {
            #[allow(unused_variables, reason = "few fields decide a trait")]
            pub(super) fn traits(&self) -> $crate::commands::entry::Traits<'_> {
                let Self { $($field),* } = self;
                $crate::commands::entry::Traits {
                    $(user: $user.into(),)? $($($key: $value,)+)? ..Default::default()
                }
            }

            // `R` is `Response`, which imports the subjects and so cannot be imported by them.
            pub(super) async fn perform<R>(self, $client: &Client) -> Result<R, ClientError>
            where
                $(R: From<$reply>),+
            {
                let Self { $($field),* } = self;
                $(
                    let mut $user = $user;
                    if let Some(name) = Option::<&mut String>::from(&mut $user) {
                        *name = raft_core_base::input::name(name).to_owned();
                    }
                )?
                $body
            }
        }

        entries!($($rest)*);
    };
    (
        $(#[doc = $doc:tt])*
        fn $name:ident($($(#[$attribute:meta])* $field:ident: $type:ty),+ $(,)?) -> String
        $body:block
        $($rest:tt)*
    ) => {
        entries!(@json
            $(#[doc = $doc])*
            #[schemars(inline)]
            pub struct $name { $($(#[$attribute])* pub $field: $type),+ }
        );

        impl $crate::commands::entry::Reply for $name {
            #[allow(unused_variables, reason = "some fields are only for programs")]
            fn text(&self) -> String {
                let Self { $($field),+ } = self;
                $body
            }
        }

        entries!($($rest)*);
    };
    // The socket ignores unknown fields only in a request without arguments.
    (@arguments [] $item:item) => { entries!(@json #[schemars(deny_unknown_fields)] $item); };
    (@arguments $fields:tt $item:item) => { entries!(@json #[serde(deny_unknown_fields)] $item); };
    (@json $item:item) => {
        #[derive(Debug, Clone, PartialEq)]
        #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        $item
    };
}

/// Declares `Request`, which passes each call on to the entry in its variant.
macro_rules! requests {
    ($(#[$outer:meta])* pub enum Request { $($(#[$inner:meta])* $variant:ident($entry:ty),)+ }) => {
        $(#[$outer])*
        pub enum Request { $($(#[$inner])* $variant($entry)),+ }

        impl Request {
            pub fn traits(&self) -> Traits<'_> {
                match self { $(Self::$variant(it) => it.traits()),+ }
            }
        }

        /// Performs a request, for the socket and for this process alike.
        pub async fn perform(client: &Client, request: Request) -> Result<Response, ClientError> {
            perform_boxed(client, request).await
        }

        fn perform_boxed(
            client: &Client,
            request: Request,
        ) -> futures_util::future::BoxFuture<'_, Result<Response, ClientError>> {
            match request { $(Request::$variant(it) => Box::pin(it.perform(client))),+ }
        }

        $(impl From<$entry> for Request {
            fn from(entry: $entry) -> Self { Self::$variant(entry) }
        })+
    };
}

/// Declares `Response` in the same way.
macro_rules! replies {
    ($(#[$outer:meta])* pub enum Response { $($variant:ident($entry:ty),)+ }) => {
        $(#[$outer])*
        pub enum Response { $($variant($entry)),+ }

        impl Response {
            pub fn text(&self) -> String {
                match self { $(Self::$variant(it) => it.text()),+ }
            }
        }

        $(impl From<$entry> for Response {
            fn from(entry: $entry) -> Self { Self::$variant(entry) }
        })+
    };
}

pub(super) use {entries, replies, requests};
