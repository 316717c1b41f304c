//! Scripts (`site.rs`) with which a release writes its data, and the questions about that data.
//!
//! A feature that stores something new adds its steps and questions here. Earlier records keep
//! their questions.

/// Changes of accounts. They are made twice: `%` is 1 in the snapshot, and 2 in the log behind it.
pub(super) const ACCOUNTS: &str = "
    changed% register changed%
    changed% passwd --new-password-file ~/secret
    moved% register moved%
    moved%/laptop login moved%
    left% register left%
    left% logout
    deleted% register deleted%
    deleted% delete-account --yes
    disabled% register disabled%
    operator account disable disabled% --reason spam
    forgetful% recover --code-file ~/forgetful%.code --new-password-file ~/secret
";

pub(super) const ACCOUNT_QUESTIONS: &str = "
    GET /users/changed%
    GET /users/moved%
    GET /users/left%
    GET /users/deleted%
    GET /users/forgetful%
    moved%/laptop sessions
    ! moved% sessions
    ! changed%/new login changed%
    changed%/new login changed% --password-file ~/secret
    ! deleted%/new register deleted%
    operator account show left%
    operator account show disabled%
    moved%/laptop devices
    ! disabled% login
    forgetful%/new login forgetful% --password-file ~/secret
";

/// Questions that are asked once, before the others change anything.
pub(super) const DIRECTORY_QUESTIONS: &str = "
    GET /sessions
    GET /account
    GET /users/alice
    GET /users/bob
    GET /users/carol
    alice sessions
    bob sessions
    operator account list
";

pub(super) const CONVERSATION: &str = r#"
    alice online
    bob online
    carol online
    alice send bob 'café at five? ☕\nsecond line'
    bob send alice 'да, 好的'
    bob read alice
    alice read bob
    alice read bob --peek => read_unix_ms
    carol send alice 'from a stranger'
    carol send bob 'from the same stranger'
    carol offline
    alice name 'Alice L.'
    alice send bob 'a **bold** reply' --markdown --reply #好的
    alice send bob 'a mistkae'
    alice edit #mistkae 'a correction'
    bob react #correction 👍
    alice read bob => their_reaction
    alice send bob regretted
    alice delete #regretted --for-both
    bob send alice 'kept by one'
    alice delete #kept
    alice send alice 'a note'
    alice send bob --forward #note
    alice files send bob ~/attachment --caption fetched
    bob files accept #fetched
    bob files send alice ~/attachment --caption offered
    alice timer bob 4w
    alice send bob disappearing
    bob read alice
    alice status #disappearing => "stage":"read"
    alice conversation bob --nickname Bobby --draft 'and then' --pin on --mute on
    alice verify bob --confirm
    alice retention --messages 52w --files 30d
    carol delete-conversation bob --yes
    bob block carol
"#;

pub(super) const PARTING: &str = "
    bob send alice unseen
    bob offline
    alice send bob 'waiting in the outbox' --wait pending
    alice backup ~/alice.backup --passphrase-file ~/secret
    alice export ~/alice.export --passphrase-file ~/secret
    bob conversation alice --archive on
    alice send alice 'just before the kill'
";

pub(super) const PROFILE_QUESTIONS: &str = "
    alice whoami
    alice read bob --peek
    alice read carol --peek
    bob whoami
    bob read alice --peek
    bob read carol --peek
    carol read --peek
    alice read alice --peek
    alice status
    alice conversations
    alice requests
    alice verify bob
    alice retention
    alice search correction
    alice files save #fetched ~/sent
    SHA256 sent
    bob status
    bob conversations --archived
    bob block
    carol conversations
    carol contacts
    bob files save #fetched ~/received
    SHA256 received
";

pub(super) const ARCHIVE_QUESTIONS: &str = "
    alice/restored restore ~/alice.backup --passphrase-file ~/secret
    alice/restored login
    alice/restored read --peek
    alice/restored conversations
    alice/restored requests
    alice/restored files save #fetched ~/restored
    SHA256 restored
    alice/imported login alice
    alice/imported import ~/alice.export --passphrase-file ~/secret
    alice/imported read --peek
    alice/imported contacts
    alice/imported files save #fetched ~/imported
    SHA256 imported";

pub(super) const BROWSER_QUESTIONS: &str = "
    alice browsers list
    alice whoami
    bob passwd --new-password-file ~/secret";

/// Changes in a cluster with a roster. `%` is as in [`ACCOUNTS`].
pub(super) const KEYS: &str = r#"
    operator roster renew --dir ~/certs --strict on
    robbed% online
    alice online
    alice send robbed% 'to the old key'
    robbed% send alice 'from the old key'
    robbed% offline
    alice offline
    robbed% recover --new-key --code-file ~/robbed%.code --new-password-file ~/secret
    robbed% passwd --password-file ~/secret --new-password-file ~/private/robbed%
    robbed% online
    alice online
    robbed% send alice 'from the new key'
    alice read robbed% => from the new key
    robbed% status #new => "stage":"read"
    robbed% offline
    alice offline
    regretful% delete-account --yes
    erased% delete-account --yes --final --code-file ~/erased%.code"#;

pub(super) const KEY_QUESTIONS: &str = "
    operator roster show
    operator account show robbed%
    robbed% whoami
    robbed% read alice --peek
    alice read robbed% --peek
    alice verify robbed%
    ! erased%/new recover erased% --code-file ~/erased%.code --new-password-file ~/secret
    ! erased%/other register erased%
    ! regretful%/other login regretful%
    regretful%/new recover regretful% --keep-key --code-file ~/regretful%.code \
        --new-password-file ~/secret";

/// A key is replaced, and neither the lost device nor its contact can learn of it.
pub(super) const LOSS: &str = "
    sender register sender
    lost online
    sender online
    sender send lost 'before the loss'
    lost send sender noted
    sender paused
    lost paused
    lost/new recover lost --new-key --code-file ~/lost.code --new-password-file ~/secret
    lost/new passwd --password-file ~/secret --new-password-file ~/private/lost";

/// The lost device takes a message while the managers are away.
pub(super) const MISDELIVERY: &str = r#"
    lost resumed
    sender resumed
    sender send lost astray
    sender status #astray => "stage":"delivered"
    sender offline
    lost killed"#;

/// The sender learns of the new key too late to repeat the message, and marks it.
pub(super) const DISCOVERY: &str = "
    lost/new online
    sender online
    lost/new send sender 'from the successor'
    sender read --peek => taken-by-old-key
    lost/new offline
    sender offline";

pub(super) const LOSS_QUESTIONS: &str = "
    sender read --peek
    sender verify lost";

/// A conversation that only the relay can carry. `%` makes its text unique.
pub(super) const RELAYED: &str = r#"
    bob unreachable
    carol unreachable
    bob accept carol
    carol send bob relayed% --wait pending
    bob read carol => relayed%
    carol contacts => "path":"relayed"
    bob offline
    carol killed"#;
