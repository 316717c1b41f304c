# Texts of `telegraph` in English, in the format of Project Fluent.
# The English help and errors are in the sources, beside what they describe.

## The first page of the help

error-no-command =
    no command was given. To start, run one of these:
      telegraph web        Create an account or log in, and chat in your browser
      telegraph web LINK   Join with an invitation link from a friend
      telegraph --help     Show examples and all commands
overview-examples =
    Examples:
      telegraph web              Create an account or log in, and chat in your browser
      telegraph web LINK         Join with an invitation link from a friend
      telegraph chat             Chat in the terminal
      telegraph send bob Hello   Send a message to bob
      telegraph help send        Explain a command
overview-usage = Usage
overview-start = Commands to get started
overview-messages = Commands for messages and files
overview-chats = Commands for conversations
overview-contacts = Commands for contacts
overview-account = Commands for your account
overview-storage = Commands for backups and storage
overview-tools = Commands for settings and scripts
overview-options = Options

## Values on the command line

not-a-date = not a date such as 2026-11-23 or 2026-11-23+09:00, nor today or yesterday
since-utc = (that day is in UTC, and begins at { $when } here; for your own: --since { $date })
not-a-duration = not a duration such as 30s, 5min, 1h30m, 1d, 4w or 6months, nor off
not-a-timeout = not a time from 1 second to 1 hour, such as 30 or 2min
not-a-message = neither the number of a message, as `read` shows it, nor its id

## Stages of a message

not-accepted = { $who } has not accepted you yet
contact-gone = the server no longer knows { $who }: the account was deleted, or the server has lost it. Messages wait here until you cancel them
held-blocked = { $who } is blocked
held-key-changed = the server reports another key for { $who }: a replaced key, a new account of that name, or an impostor. See `verify { $who }`
refused = the program of { $who } refuses it ({ $why })
stage =
    { $stage ->
        [unread] new
       *[other] { $stage }
    }
standing =
    { $standing ->
       *[other] { $standing }
    }

## Results of commands

marked = marked as read
revoked = session ended
logged-out = logged out; account and messages stay in this profile
password-changed = password changed; every other session has ended
account-deleted =
    { $recoverable ->
        [true] account deleted. For 30 days, `telegraph recover NAME` with the recovery code brings back the account, but no messages
        [false] account deleted for ever
       *[other] account deleted
    }
done = done
conversation-deleted = the conversation with { $who } is deleted on this device
trying = trying to reach { $who } now
accepted = { $who } may write to you
ignored = { $who } is ignored, and is not told; `telegraph requests --ignored` lists them
blocked = { $who } is blocked, and is not told; /unblock or `telegraph unblock` ends that
unblocked = { $who } is not blocked any more
added = { $who } is a contact, with the key of the link
key-accepted = messages to { $who } go to the key that the server reports
named = display name saved; each contact gets the name with your next message
timer-on = messages disappear after { $time }
timer-off = messages no longer disappear
edited = #{ $number } is edited; on the other side as soon as you are both online
deleted-for-both = #{ $number } is deleted; on the other side as soon as you are both online
deleted-here = #{ $number } is deleted on this device
cancelled = #{ $number } is cancelled

## Lists and tables

no-peers = nobody is online
no-contacts = nobody yet
no-requests = no requests
no-conversations = no conversations here: `telegraph send NAME TEXT` begins one, `telegraph requests` lists strangers
no-messages = no messages
enrolled =
    { $username } is registered and logged in.

    Recovery code, shown this once. Write it down, and keep it apart from this machine:
not-reachable = not reachable
this-session = this one
unnamed = unnamed
period = { $since } until { $until }
request =
    { $who } has left { $count } { $count ->
        [one] message
       *[other] messages
    }. To look: read { $who }. To decide: accept, ignore or block { $who }
draft = draft: { $text }
mark-notes = notes to yourself
mark-unread = { $count } new
mark-pending = { $count } pending
mark-awaiting = has not accepted you yet
mark-pinned = pinned
mark-muted = muted
mark-archived = archived
mark-display-name = goes by { $name }
locked = not shown while the profile is locked
label-username = username
label-account = account
label-device = device
label-cluster = cluster
no-cluster = none yet
label-session = session
label-address = address
not-online = not online
label-problem = problem
label-pending = pending
label-managers = servers
on = on
off = off
mapping-searching = asking the router
mapping-private = another NAT is ahead of the router, whose outside address { $ip } is private: forward a port on both routers, ask your provider for a public address, or use a VPN
mapping-failed = failed ({ $why }): forward a port on your router by hand, and use --listen and --advertise
hidden = hidden
label-display-name = display name
label-port-mapping = port mapping
label-receipts = read receipts
label-typing = typing
label-accept-all = accept all
label-unread = unread
label-requests = requests
label-written = written
label-attempts = attempts
label-last-attempt = last try
label-next-attempt = next try
label-expires = disappears
sent-pending = pending: kept here, not delivered yet. It goes out as soon as you and { $to } are online together: during `telegraph run`, or at the next `telegraph send`. To ask for it: `telegraph status { $message_id }`
sent-unconfirmed = sent: handed to { $to }, who has not confirmed it yet
sent-delivered = delivered to { $to }
sent-read = read by { $to }
session-none = not logged in
session-live = logged in until { $until }
session-over = not logged in: { $why }
session-unconfirmed = not confirmed: { $why }

## Messages

note-file = file { $name }, { $size }
note-picture = picture { $name }, { $width }×{ $height }, { $size }
note-request = contact request
note-deleted = deleted
note-unknown = sent by a newer program: update telegraph to see it
note-reply = reply to #{ $number }
note-reply-gone = reply to a message that is not here
note-forwarded = forwarded
note-edited = edited
note-own-reaction = you { $emoji }
gap = what { $with } sent before this is missing in this profile; a former device may have it
empty-lines = ({ $many } empty lines)
more-older = (older ones: --before { $number }, or --all)
more-new = ({ $next } more are new)
more-new-again = ({ $next } more are new: the same again shows the next)

## Running a command

error-stdout = cannot write to stdout: { $error }; check the pipe or file that receives the output
error-request-too-long = the request is too large: it must be less than 256 KiB
error-request = the request is not valid for this version: { $error }; `telegraph schema` describes valid requests
error-subscribers = too many programs follow the events: end one of them
password = Password
error-less-private = the running Telegraph was started without one of your privacy settings, such as --hidden, --receipts off or --relay off, and would ignore it for this command: restart Telegraph with that setting
error-not-listening = another process has the profile open, but cannot be reached ({ $why }); try again, or end that process
error-no-response = another process has the profile: it ended before it answered, or timed out ({ $why }); the request may have been carried out, so check the result before you retry
password-rule = at least { $count } characters
password-lines = { $path } has several lines, and all of them are used
password-spaces = the text in { $path } begins or ends with a space, which is used too
password-again = The same again
not-an-address = not an address such as 192.0.2.1:7000
not-one-machine = nobody can connect to { $ip }: give the address at which others reach this machine
error-config = { $path } cannot be read: { $why }; correct the file or its permissions
error-config-key = { $path }: { $key } is not a setting. The settings are: { $names }
error-config-value = { $path }: { $key } cannot be "{ $value }". It takes the values of --{ $key }{ $why }
source = { $source }
error-conflict = { $flag } cannot be used with { $other }: leave one out
error-no-events = no connection to `telegraph run`: start it, and resume with --after and the last cursor
new-password = New password
logged-in = logged in as { $name }
new-device = Earlier contacts and messages are on your other device, also any that reach it in the next seconds. Run `telegraph export FILE` there, without logging in again, and then `telegraph import FILE` here
deletion-word = delete
error-ca = cannot read the CA file given as --ca { $path }: { $why }; check the path and its permissions
error-stdin = the message on stdin cannot be read: { $error }; pipe in UTF-8 text, or give the message as an argument
error-needs-yes = deleting an account needs --yes when there is no terminal to confirm it
confirm-deletion = The account, its messages here and its name are gone for ever. Type "delete":
error-not-deleted = the confirmation word did not match, so nothing was deleted; to delete, repeat the command and type the word shown
error-command = there is no command { $name }: `help` lists them
error-argument = { $flag } is not expected here: see --help
error-missing = { $flag } is missing: see --help
error-value = { $flag } cannot be "{ $value }": see --help
error-usage = invalid arguments: their number or form does not fit this command. Run it with --help to see what it takes

## Events

authority-added = a server has named a new certificate authority (CA), which is trusted from now on. Ask the operator whether this fingerprint is theirs: { $fingerprints }
few-compared = too few servers confirm who { $username } is ({ $compared }, and it takes { $wanted }), so it could be a stranger: compare safety numbers before you say anything private
session-replaced = { $why }. Messages go there from now on; this client is offline. To take your messages along, run `telegraph export FILE` here, which needs no login, and `telegraph import FILE` there. What waits to be sent stays in this profile until `telegraph login`
session-ended = { $why }. You can still chat with your contacts; for a new session: Ctrl-C, then `telegraph login`
managers-away = { $why }. For now, others see you as offline, and you may not find new people. You can still chat with your contacts
managers-back = the server is reachable again
managers-restored = The server was restored from a backup. Your messages and contacts are safe. If it refuses your password or recovery code, use the one that you had before.
not-announced = failed to announce your address, so others may not reach you ({ $why }). Retrying
event-unknown = unknown event: { $event }
no-address = this machine has no address yet at which others could reach you. Check your network connection
address-changed = others reach you at { $address } from now on
address-restored = others were sent to { $abandoned }, where nobody is: another program had run with this profile. They reach you at { $address } again
second-program-newer = another program runs with a copy of this profile at { $address }. Messages come to that one, as it started last. End one of the two: another machine needs a profile of its own, which `telegraph login` makes
second-program-older = another program runs with a copy of this profile at { $address }. Messages come here. End one of the two: another machine needs a profile of its own, which `telegraph login` makes

## The prompt of `run`

prompt-none = (nobody chosen)
prompt = to { $who }
typed-no-utf8 = not sent: the characters shown as � are not UTF-8. The Up key brings the line back
typed-too-long = the text is too long ({ $bytes } bytes): a message must have at most { $limit }, so split it
input-failed = cannot read keyboard input any more: { $error }; restart `telegraph run` to type again
input-full = not sent: too many earlier lines are still being processed. The Up key brings it back
line-too-long = it is too long ({ $bytes } bytes); a message must have at most { $limit }, so split it
line-cut = the terminal may have cut it at { $bytes } bytes; pipe long text into `telegraph send NAME -`
line-no-utf8 = it is not UTF-8; convert the input to that encoding
line-refused = line { $number } is not sent: { $refused }
typed-at = use @NAME TEXT to send TEXT to NAME, or @@ to begin a message with @
typed-alone = nothing was done: /{ $name } must be alone on its line
typed-about = /{ $name } must be followed by the number of a message and a text
typed-unknown = there is no command /{ $name }: /help lists them, // begins a message
typed-elsewhere = /{ $name } works only on the command line: run `telegraph { $name }` in a terminal
progress = { $numbers } to { $to }: { $stage }
progress-pending = pending until { $to } can be reached
progress-sent = handed to { $to }, who has not confirmed it yet
typed-help =
    TEXT            goes to whom you have chosen, whatever word it begins with
    /to NAME        chooses NAME: nobody else does, whoever writes
    @NAME TEXT      sends only this to NAME
    /reply N TEXT   answers message #N; also /edit N TEXT, /react N EMOJI
    /delete N       deletes it here; also /cancel N, /retry N, /status N
    /delete-conversation NAME deletes all messages with NAME here
    /read NAME      shows the last messages, also those of a request
    /requests       who waits; then /accept NAME, /ignore NAME or /block NAME
    /search WORDS   finds messages
    /files          lists files; /files send NAME PATH, accept N, save N PATH
    /verify NAME    shows the safety number that you share
    /peers          who is online; also /contacts, /conversations
    /COMMAND --help explains these, and others of `telegraph`, such as /timer
    /quit           ends the program; so do Ctrl-C and Ctrl-D
    //TEXT          a message that begins with /, as @@TEXT with @
no-recipient = nobody is chosen as the recipient: use /to NAME
count-to = { $count } to { $who }
not-sent = not sent
not-sent-to = not sent to { $to }
chosen = to { $who }; /to alone ends that
none-chosen = to nobody; /to NAME chooses somebody
maybe-sent = { $text } may or may not be sent to { $to }, because the disk is too slow: check with `telegraph read { $to }`
ending = Telegraph is exiting
more-unsent = { $more } more lines were not sent either
still-pending = not delivered yet: { $waiting }. It leaves when you are online again: `telegraph run`
more-lines = and { $more } more, which another `telegraph` command lists
new-request = ({ $who } is new to you, and has written: /read { $who } shows it; then /accept { $who }, /ignore { $who } or /block { $who })
new-requests = ({ $count } strangers have written: /requests lists them)
store-waiting = { $why }. Nothing is received meanwhile
store-well = messages are received again
long-message = ({ $more } more lines: `telegraph read { $with }` shows all)
hint-reply = (/to { $name } chooses { $name }; then type)
prompt-ended = Enter leads back to the shell
online = { $username } is online at { $address }. /help tells what to type.
online-hidden = { $username } is hidden: only those you write to, or /connect to, can answer. For every command: hidden = true in config.toml. /help tells what to type.
no-socket = cannot open the control socket, so other commands cannot reach this one: { $error }; to use them, end this one first
ended-by-command = another command has ended the session
ending-because = Telegraph is exiting: { $why }
ended = not sent: Telegraph has stopped
input-ended = input ended; this stays online. Ctrl-C ends it
contact-held = the server reports another key for { $username } than before. A new device or password does not cause that: it is a replaced key, a new account of that name, or an impostor. Nothing is sent to { $username } until you compare numbers (/verify { $username }) or take the risk (/accept-key { $username })
profile-outdated = { $with } reports newer messages of yours than this profile has, perhaps because a backup was restored or a copy of the profile was used. What was sent since is missing here

## Hints

error-switch = this option takes its value after an equals sign: write { $flag }={ $value }
more-newer = (newer ones: --after { $number })
more-hits = (older ones: --before { $number })
unmuted = ({ $count } unread: /read { $who })
typed-read = /read must have at most one name and no options; for options, see `telegraph read --help`
error-value-because = { $flag } cannot be "{ $value }" ({ $why })
no-name-yet = the server has not named its sender yet

## Files, trust and archives
language-tag = en
export-title = Conversations of { $who }
restored =
    The profile of { $who } is restored as of { $when }.
    Now run `telegraph login`, or `telegraph recover` without the password. That takes the old device offline.
    Later messages, blocks and deletions are not in it. What was waiting then is sent, unless it has arrived.
    Any retention is turned off, so that it deletes nothing of this.
imported-unsent = it was not delivered when it was exported; `retry` sends it
transfer-state =
    { $state ->
       *[offered] not accepted yet
        [waiting] { $percent }%, waiting for { $who }
        [transferring] { $percent }%
        [disk-full] { $percent }%, the disk is full; it goes on when there is room
        [disk-error] { $percent }%, the disk fails; it is tried again
        [paused] { $percent }%, paused
        [paused-by-peer] { $percent }%, paused by { $who }
        [held] { $percent }%, stopped: { $who } is blocked or has another key
        [complete] complete
        [removed] removed from this device
        [declined] declined by { $who }
        [withdrawn] no longer kept by { $who }
        [corrupt] failed: not the file that was offered; it has to be sent again
    }
exported = { $path } is written, encrypted. Messages: { $messages }, files: { $files }
exported-plain = { $path } is written, NOT encrypted and without files. Messages: { $messages }
exported-without = Disappearing messages are left out: { $disappearing }
exported-unreadable = The file of #{ $number } cannot be read, and is left out
imported = Imported. New messages: { $messages }, new files: { $files }
imported-changed = Messages that took an edit, a deletion, a reaction or a read mark from it: { $count }
imported-kept = Messages that differ from the export, and stay as they are here: { $count }
imported-other-key = { $who } has another key here than in the export. Before you write: `telegraph verify { $who }`
note-former-key = with a former key
note-repeated = perhaps shown before
mark-verified = verified
mark-key-changed = KEY CHANGED, see `verify`
offer = offer
offer-stay = The file travels once { $to } accepts it and you are both online: `telegraph run`, or `telegraph files wait { $file }`
more-files = older ones: `files list --before { $number }`
no-files = no files. Offers arrive while `telegraph run` is online; `telegraph files send NAME PATH` makes one
no-limit = no limit
retention =
    messages are kept: { $messages }
    files are kept: { $files }, and no longer than their messages
recovered =
    The new password is set, all other sessions have ended, and the old code is used up.
    { $key }

    New recovery code, shown this once. Write it down, and keep it apart from this machine:
this-device = this one
other-device = logged out
verify-changed =
    The server reports a NEW KEY for { $who }: a replaced key, a new account of that name, or an impostor. Nothing is sent meanwhile.
    Ask { $who } in person or by telephone for their digits, and enter them: `verify { $who } --number "…"`.
    `accept-key { $who }` goes on without that check.
verified = { $who } is verified
verify-advice =
    { $who } is not verified. Compare all digits, or all emoji, with those that { $who } sees for you,
    in person or by telephone. If they are equal: `verify { $who } --confirm`
saved = saved as { $path }
backed-up = { $path } is written. Restoring it needs its passphrase, and then your password or recovery code
compacted = messages took { $before }, and now take { $after }. Remains of deleted ones are overwritten, as far as the disk allows
unverified = { $who } is not verified
seen-now = { $who } is online
seen-at = { $who } is offline, last seen { $when }
seen-never = { $who } was never seen online
others-revoked = all other sessions have ended
transfer-later = Nothing is lost. It can go on while you are online: `telegraph run`, or `telegraph files wait NUMBER`
notification = Telegraph: message from { $who }
recovery-code = Recovery code
passphrase = Passphrase of the file
new-passphrase = Choose a passphrase for the file
error-no-prompt = no terminal to ask for the secret: use { $flag } FILE
start-waiting = the disk is full: this starts when there is room ({ $why })
imported-retention = Your `retention` deletes the older ones again: keep the export
task-cut-off = a command that copies or deletes was cut off: check `telegraph files`, and repeat it
task-finishing = finishing a command first; Ctrl-C cuts it off
recover-again = The code may be replaced already. Repeat the same command in this profile, with the same code, to see the new one
recover-login = The account is recovered. Finish with `telegraph login` and the new password
error-recover-authority = Nothing was changed: the server at { $address } has another certificate authority (CA) than this command names. Its operator may have replaced the CA. Ask them for the new fingerprint, and repeat the command with it as --ca-fingerprint.
offer-undelivered = the offer has not reached { $who }

## The page and the screen

ui-online = online
ui-offline = offline
ui-unknown = status unknown
ui-outage = The server is unavailable: { $answering } of { $voters } nodes answer. Others see you as offline. You can still chat with contacts who are online, but not find new people.
ui-peer-offline = { $who } is offline. Delivery needs both of you online.
ui-peer-unreachable = { $who } cannot be reached from here.
ui-waiting = { $count } { $count ->
        [one] message
       *[other] messages
    } waiting.
ui-notes = Notes to yourself
ui-you = You
ui-queued = queued
ui-serving = Telegraph runs until Ctrl-C. If your browser does not show it, open the last link below.
    Each link works once, and is then followed by a new one.
ui-port-taken = Another program has taken port { $port }, so the web UI moves. Copy any unsent text from an old tab, and close it without reloading.
ui-needs-link = To open this page, run “telegraph web” and use the link that it prints.
ui-elsewhere = Telegraph works in one tab at a time.
ui-use-here = Open Telegraph here
ui-disconnected = Telegraph is not running, or has restarted. Open it again, as with “telegraph web”. This browser keeps the messages that you type until then.
ui-new-message = New message
ui-message-from = Message from { $who }
ui-close = Close
ui-mismatch = The two entries differ. Type them again.
ui-typing = typing…
ui-qr = QR code
ui-login = Log in
ui-unlock = Unlock
ui-invitation = Invitation (if you were given one)
ui-register = Create an account
ui-login-anew = Use a password changed elsewhere
ui-recover = Reset a forgotten or stolen password
ui-locked = This page is locked. Messages still arrive, and commands in your terminal can read them.
ui-ended = Your session has ended, here or from another device. Your messages are kept.
ui-ended-because = The server says: { $why }. If you did not expect that, reset your password with the recovery code, and take a new key. Messages that arrived here may be on no other device: `telegraph export FILE` takes them along.
page-ui-ended-because = The server says: { $why }. If you did not expect that, reset your password with the recovery code, and take a new key. Messages that arrived here may be on no other device: an export takes them along.
ui-moved = The server says: { $why }. To take your messages along, run `telegraph export FILE` here, which needs no login, and import the file there. If that was not you, reset your password with the recovery code, and take a new key.
page-ui-moved = You are offline here: { $why }. If that was not you, reset your password, and take a new key.
ui-move = Export for another device
ui-move-note = Download your contacts and messages as an encrypted file, and import it on the other device. That device stays logged in.
ui-taken-back = You are logged in here again, and your other device is logged out. The server had said: { $why }. If that was not you, reset your password with the recovery code, and take a new key. Messages of the meantime are on that device.
ui-welcome = Messages are encrypted for the other person alone. No server can read them, and none keeps them.
ui-username = Username
ui-login-note = This logs your other device out. Earlier messages stay there, and you can export them afterwards.
ui-manager = Address of the server (host, or host:port)
ui-fingerprint = Fingerprint of the server
ui-manager-note = The server is the address book of your group. Ask the person who runs it for address and fingerprint. To try it alone, “telegraph-manager serve --dev” prints both.
ui-code-note = This code is the only way to recover your account if you forget your password. Write it down and keep it apart from this device. It is not shown again once you confirm, and replaces any earlier code.
ui-copy = Copy
ui-code-group = To confirm, type the part after the last hyphen
ui-code-kept = I have saved it
ui-conversations = Conversations
ui-search = Search messages
ui-begin = New conversation
ui-account = Account
ui-settings = Settings
ui-help = Shortcuts and symbols
ui-lock = Lock the page
ui-lock-after = Lock the page when idle for
ui-choose = Choose a person in the list, or find one by their username.
ui-drop = Drop files to send them
ui-messages = Messages
ui-reply = Reply
ui-edit = Edit
ui-cancel = Cancel
ui-attach = Send a file
ui-message = Message
ui-too-long = This message is too long: it must be at most 16 KiB. Split it, or send it as a file.
ui-send = Send
ui-new-messages = New messages
ui-retry = Retry
ui-attach-to = Send to { $who }
ui-attach-note = Otherwise photos lose place, date and other hidden data; videos and documents keep them. A file travels once it is accepted and you are both online.
ui-no-conversations = No conversations yet. Begin one with +.
ui-no-emoji = No emoji has that name.
ui-no-messages = No messages yet
ui-others = Archived, blocked and others
ui-key-changed = Safety number changed
ui-people = Online now
ui-try-now = Try now
ui-unblock = Unblock
ui-search-with = Search the conversation with { $who }
ui-search-note = Case and accents do not matter. Quotation marks find a phrase.
ui-hits = { $count } { $count ->
        [one] message
       *[other] messages
    }
ui-older = Older ones
ui-first-unread = First unread
ui-latest = Latest message
ui-notes-note = Notes stay on this device.
ui-private = Only you and { $who } can read this conversation.
ui-first-contact = This conversation is encrypted. To be certain that this is { $who }, compare your safety number.
ui-last-seen = last seen
ui-verified = Verified
ui-unverified = Not verified
ui-contact = Conversation settings
ui-blocked = You have blocked { $who }, who is not notified.
ui-request = { $who } wants to write to you, and sees no read receipt until you accept.
ui-accept = Accept
ui-ignore = Ignore
ui-block = Block
ui-reveal = Show messages
ui-new-key = The server reports a new key for { $who }: a replaced key, a new account of that name, or an impostor. Nothing is sent until you decide.
ui-compare = Compare
ui-details = Details
ui-picture = Picture
ui-decline = Decline
ui-pause = Pause
ui-resume = Resume
ui-download = Download
ui-last-sent = last sent or tried
ui-state = state
ui-key-of = key of { $who }
ui-permalink = Link to this message, on this device
ui-react = React
ui-delete = Delete…
ui-delete-here = Delete for me
ui-delete-both = Delete for both
ui-whom = Exact username, or a contact link
ui-open = Open the conversation
ui-own-link = Your contact link
ui-nickname = Nickname, which only you see
ui-pin = Pin to the top
ui-mute = Mute
ui-archive = Archive
ui-save = Save
ui-timer = Disappearing messages
ui-search-here = Search this conversation
ui-safety-number = Safety number with { $who }
ui-verify-note = Compare all digits or all emoji with those that { $who } sees, in person or by telephone. If they are equal, no one else can read your messages.
ui-unverify = Remove the verification
ui-their-digits = Digits that { $who } sees. If they are equal, { $who } becomes verified
ui-accept-key = Take the risk and use the new key
ui-mark-verified = Mark as verified
ui-system = As the system
ui-normal = Normal
ui-theme = Theme
ui-light = Light
ui-dark = Dark
ui-contrast = Contrast
ui-high = High
ui-size = Text size
ui-large = Large
ui-largest = Very large
ui-sound = Sound
ui-off = Off
ui-sound-others = For messages out of sight
ui-sound-all = Also in the open chat
ui-notify = Notifications
ui-notify-nothing = Without name or text
ui-notify-name = With the name
ui-notify-text = With name and text
ui-denied = The browser does not allow notifications. Allow them beside its address bar.
ui-profile = Profile and privacy
ui-display-name = Name that contacts see
ui-language = Language
ui-receipts = Send and see read receipts
ui-share-typing = Show and see who is typing
ui-hide = Hide online status and last seen. Only people you write to can then reach you
ui-sessions = Sessions and devices
ui-logout = Log out
ui-passwd = Change the password
ui-export = Export messages and files, encrypted
ui-import = Import an export
ui-file = File
ui-import-now = Import
ui-delete-account = Delete the account
ui-delete-message = Delete this message?
ui-delete-conversation = Delete the conversation
ui-delete-conversation-note = All its messages and files go from this device for ever, also those that wait to be sent. Copies elsewhere stay, and so do a verification and a block.
ui-deletion-note = Your messages and contacts here will be gone for ever. For 30 days the recovery code brings back the account, unless your server still awaits its upgrade. To confirm, type { $who }
ui-sessions-note = One device is online at a time. If you do not know one of these, change your password.
ui-first-login = first login
ui-since = logged in
ui-last-used = last used
ui-used-now = now, by this page
ui-revoke = End this session
ui-revoke-others = End all other sessions
ui-means-pending = Kept here until you are both online
ui-means-sent = On its way, not confirmed yet
ui-means-delivered = Stored on their device
ui-means-read = Shown on their screen
ui-means-held = Stopped by your block, or by a new key
ui-means-failed = Refused; not tried again unless you retry
ui-newline = New line
ui-keys-step = Previous or next conversation
ui-keys-unread = Previous or next unread one
ui-keys-number = Conversation by its place
ui-keys-arrows = Through the messages, from an empty composer
ui-keys-escape = Close, or back to writing
ui-keys-mac = On a Mac, ⌘ takes the place of Ctrl.
ui-next = Next conversation
ui-previous = Previous conversation
ui-next-unread = Next unread conversation
ui-scroll-up = Scroll up
ui-scroll-down = Scroll down
ui-select-older = Select an older message
ui-select-newer = Select a newer message
ui-message-details = Details of the message
ui-command = Command; your draft is kept
ui-everyone = Conversations and people
ui-redraw = Redraw
ui-help-title = Help
ui-quit = Quit
ui-quit-page = Quit Telegraph
ui-screen-help =
    /to NAME            opens a conversation; /add LINK adds a contact
    /search WORDS       finds messages; holi* is a prefix
    /accept /ignore     decide on the open request; /read shows it first
    /block /unblock     stop and allow this user's messages
    /verify             shows the safety number; then /verify --confirm
    /file PATH          offers a file; then /files accept N, show N, save N PATH
    /reply N TEXT       answers message #N; also /edit N TEXT, /react N EMOJI
    /delete N           deletes it here, or --for-both; also /cancel N, /retry N
    /conversation       with --mute on, --pin on, --archive on, --nickname NAME
    /delete-conversation  deletes all its messages here, once you add --yes
    /COMMAND --help     explains other commands, such as /invite or /timer
    /quit               ends the program. //TEXT is a message that begins with /

    The mouse opens, selects and scrolls; with Shift it selects text.
    keys.toml in the profile changes keys, for example: next = ["f4"]
ui-draft-first = Send or erase your draft first.
ui-copy-asked = Copied, if the terminal allows it
ui-working = A command is running…
ui-screen-welcome = To write to another person, type /to NAME. /help lists the commands.
ui-screen-waits = This screen reconnects by itself. Your text stays here; if you quit, what is not saved is printed.
ui-screen-deleted = Conversation deleted: { $who }
ui-screen-complete = Complete a command, name, path or emoji
ui-screen-no-candidate = Nothing to complete
ui-screen-more = … and { $count } more
ui-until = valid until
error-running = `telegraph web`, `chat` or `run` is running with this profile already: use that, or end it first
error-page-port = cannot serve the web UI: choose another --page-port ({ $why })
error-code-group = That is not the end of the recovery code. Check what you have written down.
error-needs-terminal = `telegraph chat` needs a terminal: `telegraph run` is for scripts and pipes
error-key-name = { $path }: "{ $key }" is not a key such as ctrl+n, alt+shift+up or f2
error-chat-ended = the session has ended, here or from another device; your draft is kept: `telegraph login` starts a new session
page-error-unknown-contact = There is no user called { $who }. Check the spelling: the name has to be exact.
page-error-unknown-message = That message is no longer here.
page-error-wrong-password = Wrong password. Try again, or reset it with your recovery code.
page-error-wrong-credentials = Wrong username or password. Try again, or reset the password with your recovery code.
page-error-name-taken = That username is taken. Choose another, or log in if it is yours.
page-error-unavailable = The server is unavailable ({ $why }). If this lasts, check its address and your network, then tell the person who runs it.
page-error-lookup = The server cannot look up that name now. Try again later, or use a contact link.
page-error-address = Invalid address: it must look like example.org or example.org:8000. Separate several with commas.
page-error-untrusted = { $address } does not prove to be your server. Check address and fingerprint ({ $reason }).
page-error-other-authority = This fingerprint does not belong to the server at { $address }. If it did before, ask the person who runs it for the new one.
page-error-other-port = { $address } is not the port at which a server serves people. That is usually 8000.
page-error-fingerprint = Invalid fingerprint: it must have 64 characters, from 0 to 9 and a to f.
page-error-link = That is neither a username nor a whole link, which begins with “telegraph:”.
page-error-blocked = You have blocked { $who }. Unblock them first.
page-error-maybe-sent = The message cannot be stored yet, and is tried again. Check that the disk has room.
page-held-key-changed = { $who } has a new key
page-new-device = Your earlier contacts and messages are on your other device. Choose “Export for another device” there, without logging in again, and import the file here.
page-managers-away = The server does not serve you at the moment, so others see you as offline. You can still chat with contacts who are online.
page-error-number-needed = The key of { $who } has changed again, and is not accepted. Close this, and compare the new number.
page-blocked = { $who } is blocked
page-ignored = The request of { $who } is put aside
page-deleted-here = Deleted on this device
page-deleted-for-both = Deleted; on the other side as soon as you are both online
page-cancelled = The message is cancelled
ui-copied = Copied
ui-still-working = Quit again to cut off the command that is running.
ui-answered = Your command has an answer: Esc shows it.
ui-reopening = Telegraph is running already, and keeps its settings. This is its page:
ui-not-opened = You went on meanwhile, so the conversation with { $with } was not opened.

## Invitation links

invite-advice = Send this line to your friend, who installs Telegraph and runs it in a terminal. Their first message reaches you as a request.
invite-open = Anybody who reaches this server can create an account, also without an invitation.
invite-local = This link probably works only on this machine or its network. For a friend elsewhere, give a server's public address with --address.
error-link = that is not a complete contact link or invitation link: copy all of one link, from "telegraph:" on, in quotes
error-code-needed = this server admits newcomers only with an invitation from its operator: ask for a link or a code (`telegraph-manager account invite`), and add it with --invitation
page-error-code-needed = This link holds no code. Ask the server's operator for an invitation.
error-not-a-code = This is neither an invitation link nor a code, which has 32 characters from 0 to 9 and a to f. Copy it again.
error-unknown-code = The server does not know this invitation: it is mistyped, used, revoked or expired. Copy it again, or ask the operator for a new one.
error-code-foreign = This link is for a different server than yours. Ask the operator of your server for an invitation.
error-not-an-emoji = { $text } is not an emoji: react with one such as 👍, or with a short code such as :+1:
error-registration-closed = This server takes no new accounts: ask the person who runs it.
error-invitation-damaged = This invitation link is incomplete or damaged: copy all of it again, as one line and without other links, or ask for a new one.
error-invitation-contact = This is a contact link, for people who have an account: ask for an invitation link, or give this one to “telegraph add”.
error-invitation-used = This invitation is used up or no longer valid: ask { $who } for a new link.
error-invitation-foreign = This link is for a different server than that of this profile: to join them too, add --profile with a new folder.
error-invitation-away = The server of this link ({ $managers }) does not answer: check your connection, or ask { $who } for a new link.{ $proxy }
error-invitation-untrusted = Other servers answer than those that this link was made for: ask { $who } for a new link.
ui-invite = Invite a friend
ui-invite-local = This link probably works only on this computer or its network. For a friend elsewhere, enter a server's public address below.
ui-invite-more = Another address or code
ui-invite-code = Link or code from the operator
ui-invite-code-note = Your server admits newcomers only with an invitation from its operator, one for each person. Ask the operator for a link or a code, and paste it here.
ui-invite-make = Make the link
ui-invited = { $who } invites you to a conversation.
ui-invited-at = Your account will be with the server at { $managers }.
ui-have-link = I have an invitation link
ui-other-link = Use another link
ui-link = Invitation link
ui-use-link = Continue

## The remote web UI, quitting, and media

not-a-remote-url = expected https://HOST or https://HOST:PORT, without a path; write an international name in its xn-- form
error-remote-exposed = { $address } would accept unencrypted HTTP from other machines: listen on 127.0.0.1, or add --behind-proxy if only your HTTPS proxy can reach it
error-remote-port = cannot listen at { $address }: choose another --remote-listen ({ $why })
error-remote-attached = --remote-url needs the profile for itself: first end the `telegraph web`, `chat` or `run` that uses it
error-no-remote-url = the address of the remote web UI is not known: start `telegraph web --remote-url URL` first, or give --remote-url here
error-browser-name = invalid name: the name of a browser must have 1 to 40 printable characters
error-browser-taken = a browser called { $name } is paired already: choose another name, or revoke it first
error-browsers-full = this profile has { $count } browsers and links, which is the limit: revoke one first
error-unknown-browser = there is no browser called { $name }: `telegraph browsers` lists them
error-browser-wait = Too many attempts. Try again in { $seconds } s.
error-not-paired = This link or pairing is not valid. A link works once, and expires. Get a new one under “Account” in a paired browser, or from the person who runs this Telegraph.
error-host-only = This can be done only on the machine that runs Telegraph.
pair-advice = Scan the code or open the link, and type your password. The link works once, for ten minutes.
no-browsers = no browser is paired: use `telegraph browsers pair NAME`
browser-unused = { $paired ->
        [true] paired, but not used yet
       *[false] link not used yet
    }
ui-stored-refused = The stored password is refused ({ $why }). You are offline until a browser unlocks. Update the password file.
browser-failures = failed attempts to unlock: { $count }
browser-revoked = { $name } is revoked
browsers-revoked = all browsers and links are revoked
ui-remote-serving = Serving { $url } for your proxy at { $address }. To add a browser, run `telegraph browsers pair NAME`.
ui-remote-disconnected = Your Telegraph cannot be reached. This browser keeps trying, and keeps the messages that you type until then.
ui-remote-locked = This browser is locked. Messages still arrive.
ui-remote-offline = You are offline until you unlock. If you have moved your account to another device, unlocking logs that one out.
ui-remote-limit = This browser can send files of up to { $count } MiB.
ui-pair = Pair this browser
ui-pair-link = Pairing link
ui-pair-note = Make a link under “Account” in a paired browser, or with “telegraph browsers pair NAME” on the machine that runs Telegraph. Then scan its code, or paste it here.
ui-host-reads = Whoever controls the machine at this address can read your messages and write in your name.
ui-no-ringing = A phone does not ring while this page is in the background or the screen is off.
ui-on-host = Sessions, export, import and the other settings are managed on the machine that runs Telegraph.
ui-browsers = Paired browsers
ui-browsers-note = A revoked browser is shut out at once, and needs a new link to come back.
ui-this-browser = this browser
ui-revoke-browser = Revoke
error-proxy-password = The proxy refuses the user name or password (status 407). Correct them in --proxy or config.toml, and start Telegraph again.
error-unchecked = This password cannot be checked, because the server does not answer. If you have typed it correctly, try again later.
page-error-wrong-remotely = Wrong password. Attempts left before this browser needs a new link: { $count }. If you have forgotten it, the person who runs { $url } can reset it with your recovery code.
ui-local-limit = You can send files of up to 4 GiB.
ui-unfetched = Files of the last week that their recipients have not fetched yet: { $count }. They can do so only while you are online.
ui-listed-remotely = Other users of the server see this name, and that you are online.
browser-first = first browser
browser-paired-by = paired by { $name }
browser-unchecked = attempts that could not be checked: { $count }
browsers-revoked-together = revoked: { $names }
browsers-revoked-by-key = Because of the new key, these browsers are revoked, and each needs a new pairing link: { $names }.
browser-push-problem = the last notification failed: { $why }
error-needs-password = Type your password to do this.
error-password-unsure = The change of the password was interrupted, and may have taken effect. Try again. If the page is locked, try the new password first.
ui-lock-password = Password, if you choose a longer time
browsers-remain = These browsers were paired through { $name }, and still have access: { $names }. To shut one out, run `telegraph browsers revoke NAME --with-paired`.
enrol-advice = Give this link only to the person whom it is for: whoever opens it chooses the password. It works once, for 24 hours.
profile-is-empty = The profile { $path } has no account. If `telegraph web` runs with another one, name that with --profile DIR.
remote-flag-ignored = --{ $flag } has no effect without --remote-url, so the remote web UI is off.
password-file-outdated = The file { $path } needs the new password, or Telegraph cannot go online with it after a restart.
ui-password-changed = The password is changed. Unlock with the new one.
ui-remote-passwd-note = Every browser then asks for the new password.
ui-pair-another = Pair another browser
ui-browser-name = Its name, such as laptop
ui-revoke-with-paired = Also revoke those that it paired: { $names }
ui-proxy-large = The proxy in front of Telegraph refuses this as too large (status #). The person who runs it can raise its limit.
ui-proxy-away = The proxy gets no answer from Telegraph (status #).
ui-proxy-other = The proxy does not pass the request on to Telegraph (status #). Reload the page, or tell the person who runs it.
ui-push = Notifications while this page is closed
ui-push-offer = Shall this device ring when a message arrives?
ui-push-note = The maker of your browser learns when, but no name or text.
ui-push-stop = Turn off notifications
ui-push-is-on = Notifications are on.
ui-push-offline = You are offline. Unlock Telegraph to receive messages.
ui-push-unsupported = This browser cannot do that. On an iPhone, add this page to the Home Screen, and pair it there.
ui-push-failed = This browser could not register with its push service.
ui-push-problem = The last notification could not be sent ({ $why }). If this lasts, tell the person who runs this Telegraph.
error-push-service = This browser uses the push service { $service }. The person who runs this Telegraph can allow it with --push-services.
error-push-invalid = This browser has given an invalid address or key for notifications.
error-push-key = The key for notifications cannot be used ({ $why }).
not-push-services = expected off, or a list with commas of HOST, HOST:PORT and *.DOMAIN
ui-stored-unchecked = The stored password cannot be checked now ({ $why }). You are offline, and it is tried again.
ui-remote-doubtful = This browser is locked. Your Telegraph has trouble with its connection, so messages may not arrive.
ui-undelivered-to = { $count ->
        [one] 1 message to { $who } is not delivered yet.
       *[other] { $count } messages to { $who } are not delivered yet.
    }
ui-quit-note = Nothing is delivered until you start Telegraph again.
ui-stay = Stay online
ui-quit-anyway = Quit anyway
ui-play = Play
ui-unplayable = This browser cannot play this file. Download it instead.
ui-video-location = A video is sent unchanged. If it has the location at which it was recorded, the recipient can see that.

## Ways between people

path =
    { $path ->
        [direct] direct
       *[relayed] through the relay
    }
path-to =
    { $path ->
        [direct] Messages go directly to { $who }.
       *[relayed] Messages go to { $who } through the relay, which cannot read them.
    }
label-reach = reachable
label-relay = relay
reach =
    { $reach ->
        [direct] directly, unless a firewall prevents it
        [relayed] through the relay
        [local] directly within your network; from outside only through a relay
        [unreachable] not from outside your network
        [hidden] only for those you write to
       *[offline] not while offline
    }
relay-none = on, but the server has named none
relay-home =
    { $address } ({ $connected ->
        [true] connected
       *[false] not connected
    })
reachable = Others should be able to reach you again.
unreachable =
    Others cannot reach you from outside your network: you are behind a router. { $relay ->
        [off] Start with --relay on
        [down] Tell the server's operator that the relay does not serve you
       *[none] Ask the server's operator for a relay
    }, or { $mapping ->
        [private] use a VPN: a second router makes port mapping useless
        [failed] forward a port by hand, with --listen and --advertise: the router maps none
       *[off] try --port-mapping, or forward a port and use --listen and --advertise
    }. People whom you reach can still answer.
page-unreachable =
    Others cannot reach you from outside your network: you are behind a router. { $relay ->
        [off] Turn on the relay in the settings
        [down] Tell the person who runs your server that the relay does not serve you
       *[none] Ask the person who runs your server for a relay
    }, or { $mapping ->
        [private] use a VPN: a second router makes an open port useless
        [failed] allow UPnP on your router, which has opened no port
       *[off] let the settings ask your router for a port
    }. People whom you reach can still answer.
obstacle-away = { $who } seems to be offline. Delivery needs both of you online.
obstacle-no-relay = { $who } shows as online but cannot be reached directly, and you use no relay. Unless { $who } has just left, it takes a relay, or an open port at their router.
obstacle-not-at-relay = { $who } shows as online but cannot be reached, directly or through the relay. { $who } may have just left, have turned the relay off, or need to update Telegraph.
obstacle-relay-down = { $who } cannot be reached directly, and the relay does not answer or has the wrong key. If that lasts, tell the person who runs your server.
obstacle-relay-refused = { $who } cannot be reached directly, and the relay is busy or refuses you. If that lasts, tell the person who runs your server.
sent-no-way = pending: kept here, not delivered yet. { $why } It is tried again during `telegraph run`. To ask for it: `telegraph status { $message_id }`
ui-connection = Connection
ui-relay = Use the relay where no direct connection works. It sees who talks, not what is said
ui-port-mapping = Ask the router to open a port

## Keys

page-account-deleted = account deleted
confirm-recoverable = Your messages and contacts here will be gone for ever. For 30 days the recovery code brings back the account, unless your server still awaits its upgrade. Type "delete":
ui-deletion-code = Recovery code (optional): with it, the deletion is final at once
mark-unconfirmed = key not confirmed
contact-unconfirmed = Too few servers have confirmed that this is { $who }: compare safety numbers before you say anything private (`verify { $who }`).
page-contact-unconfirmed = Too few servers have confirmed that this is { $who }: compare safety numbers before you say anything private.
contact-rekeyed = { $who } has a new key since { $day } { $month } { $year }, as can happen with a new password. You can go on writing. If an earlier message seems odd, ask { $who } about it.
recovered-new-key = You have a new key. Contacts refuse the old one as soon as they learn of it; some, such as those who have verified you, must first accept the new one.
recovered-same-key = Your key is the same, so your contacts notice nothing.
ui-theft = Could somebody else know your password?
ui-theft-yes = Yes, give me a new key
ui-theft-note = You also get a new key if another device may have yours.
ui-actions = React, forward and more
ui-forward = Forward
ui-forwarded = Forwarded
ui-find-contact = Find a contact
ui-find-emoji = Find an emoji
ui-emoji = Emoji
ui-emoji-group =
    { $count ->
        [0] Faces
        [1] People
        [2] Animals and nature
        [3] Food and drink
        [4] Travel and places
        [5] Activities
        [6] Objects
        [7] Symbols
       *[8] Flags
    }
ui-more-emoji = More emoji
ui-skin-tone = Skin tone
ui-enlarge = Enlarge
ui-caption = Caption (optional)
ui-keep-location = Send photos unchanged, with their location
ui-offer = Shall this browser ring and show the sender's name when a message arrives?
ui-offer-yes = Turn on notifications
ui-offer-no = No, thanks
ui-listed = Other users of your server see your username while you are online. The settings can hide that.
ui-return-note = To reset the password, or to export without logging in, open the page with “telegraph web”.
ui-never = Never
ui-fetch-pictures = Fetch small pictures of contacts without asking
ui-hosted-settings = The following settings are those of the running “telegraph run” or “chat”. End it to change them here.
ui-hosted = This page uses a running “telegraph run” or “chat”. End that to log in again or to reset the password. Without --peek, “run” marks messages as read.
ui-page-attached = Another Telegraph holds this profile, and keeps its settings. Its page is at the last link below until Ctrl-C, which leaves it online.
ui-unread = { $count } { $count ->
        [one] unread message
       *[other] unread messages
    }
ui-detach = Close the page, and stay online
label-roster = roster
no-roster = none, so a single server could forge a first contact: ask the server's operator for one
key-split = The server has signed different directories, so you cannot find new people: compare safety numbers with your contacts, and tell the person who runs your server.
key-split-with = The server has shown you and { $who } different directories: compare safety numbers, and tell the person who runs your server.
key-own-name = The server gives your name to another key: log in again if you have replaced yours, and otherwise warn your contacts and tell the person who runs your server.
key-unexplained = The server lists another key for { $who } and does not explain it: ask { $who } in another way, and tell the person who runs your server.
key-stale = Too few servers have confirmed the directory for two days, so you could miss a contact's new key: check your clock and connection, then tell the person who runs your server.
key-too-large = The directory is too large to check, so new keys are not confirmed: compare safety numbers with new contacts, and tell the person who runs your server.
key-restarted = The server has begun its directory anew, as it does after a restore. Your contacts keep their keys. If you know of no restore, ask the person who runs it.
key-weak-code = Your recovery code is of an old kind, which does not protect you if your password is stolen: run `telegraph recover` to get a new one.
page-key-weak-code = Your recovery code is of an old kind, which does not protect you if your password is stolen: lock the page and reset the password to get a new one.
error-key-split = The server has signed different directories, so new contacts cannot be trusted: ask that person for their contact link, and tell the person who runs your server.
error-key-forged = A server names a key that the signed directory does not support, perhaps an impostor's: ask that person for their contact link, and tell the person who runs your server.
error-key-strict = Too few servers confirm who that is: try again later, or ask that person for their contact link.
error-same-password = The old password would open the new key too: choose one that you have never used.
error-other-password = The server has lost your last change of key: run `telegraph recover --new-key` again, and enter this profile's current password as the new password.
page-error-other-password = The server has lost your last change of key: to repeat it, enter this profile's current password as the new password.
error-no-key-log = Your server cannot change a key yet: add --keep-key to set only the password, and ask the person who runs it to finish its upgrade.
page-error-no-key-log = Your server cannot change a key yet: choose “Keep my key” to set only the password, and ask the person who runs it to finish its upgrade.
error-too-many-keys = You have changed your key 16 times, which is the limit: add --keep-key to set only the password.
page-error-too-many-keys = You have changed your key 16 times, which is the limit: choose “Keep my key” to set only the password.
error-key-shared = Another device may have your key, so the password is not changed. To shut that device out with a new key, run `telegraph passwd` at a terminal, or give your recovery code with --code-file. To change only the password, add --keep-key.
page-error-key-shared = Another device may have your key, so the password is not changed yet. Enter your recovery code to shut that device out with a new key, or choose “Keep my key”.
error-key-in-use = You need a new key, but a running `telegraph web`, `chat` or `run` uses this profile. End it and try again, or add --keep-key to change only the password.
page-error-key-in-use = You need a new key, but this page uses a running “telegraph run” or “chat”. End that and try again, or choose “Keep my key”.
key-shared = Another device may have your key, so you get a new one, which shuts that device out. To set only the password, cancel this and add --keep-key.
new-key-effects = Your contacts will see that your key has changed, and some, such as those who have verified you, must accept the new one. You keep your name, and the contacts and messages that are here. You get a new recovery code, and other paired browsers are revoked.
ui-keep-key = Keep my key, although other devices that have it can still write in my name
error-roster-withheld = The server does not show the signed list of servers that this link names: try again later, and tell the person who invited you.
error-confirm-conversation = nothing was deleted. This would remove all messages and files with { $who } from this device for ever, with the draft and what is not sent yet. To confirm, repeat the command with --yes
error-short-code = no emoji has the short code { $text }: try :+1:, :heart: or :smile:
error-several-emoji = a reaction must be one emoji, but { $text } has several: choose one
error-location = { $name } is not sent: its location cannot be removed, because of its format, size or damage. Save it as a JPEG, or choose to send photos unchanged.
error-holder-gone = the program that kept you online has ended, so nothing is sent or received: start it again, or start `telegraph chat` anew
error-holder-silent = the program that keeps you online does not answer: resume it if it is suspended, or end it
error-holder-version = another version of Telegraph runs on this profile, and `chat` cannot attach to it: end that program, or restart it with this version

## Restores, clocks, proxies and memory

error-lost-by-restore = { $why }
secrets-restored = The server was restored from a backup, and its password or recovery code for you differs from the one that this profile had. If you have set a new one on another device since the restore, that one holds. Otherwise the former one is back, so repeat the change: `telegraph login` with the former password and then `telegraph passwd --keep-key`, or `telegraph recover --keep-key` with the former code.
registered-again = { $username } is registered again and logged in. Your key, recovery code, contacts and messages are the same as before.
session-missing = You are not logged in, so others cannot find you: run `telegraph login`.
error-offline = This client is offline, and cannot log in by itself. { $why }
clock-jump =
    This machine's clock has jumped { $ahead ->
        [true] ahead
       *[false] back
    } by { $count ->
        [one] a day
       *[other] { $count } days
    } since it was last checked, and no server has confirmed that. The jump deletes nothing, and only hides disappearing messages. If the date is wrong, set the clock.
error-proxy = --proxy takes http://HOST:PORT, http://USER:PASSWORD@HOST:PORT or off. SOCKS and https:// proxies are not supported.
proxy-used = The proxy { $proxy } has to allow CONNECT to that host and port.
proxy-ignored = { $variable } is ignored: to use that proxy, give its address with --proxy.
relay-proxy = A relay cannot be used. { $proxy }
error-memory = This needs { $mib } MiB of free memory, and the client cannot get that much. Nothing was changed. Raise its memory limit or close other programs, and try again.

## Lost devices, and links from an operator

keep-with-code = Keep this command with the code. If you lose this machine, it gets your name back on another one. No server keeps your contacts and messages: save them with `telegraph backup FILE`.
recovered-empty = You have your name back, but not your earlier contacts and messages, because no server keeps them. If you have an export, import it; a backup needs `telegraph restore` into a new profile. Until then, your contacts appear as requests when they write.
taken-by-old-key = it went to a device of { $who } whose key was already replaced. Retry it to reach the new key
contact-signed-key = { $who } has a new key, and their former key has signed the change. Messages from the new key that appear here once you verify or accept it: { $count }. Nothing is sent until you decide.
mark-new-key-messages = { $count } from the new key
link-sender = its sender
error-invitation-nobody = This link is from the server's operator, and names no person to add. Ask the person for their contact link.

## Explanations, in place of those of the server and the SDK

why-replaced = a newer login on another device has ended this session
why-replaced-by = a newer login on another device ({ $device }) has ended this session
