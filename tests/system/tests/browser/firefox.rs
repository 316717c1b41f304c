//! Headless Firefox, driven by its own protocol, Marionette. Unlike Chromium, it can be given a
//! push service on this machine.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use telegraph_service::testing::{Process, free_address, poll, text};
use telegraph_system_tests::site::{Site, patience};

pub(crate) struct Firefox {
    connection: BufReader<TcpStream>,
    _process: Process,
    _dead_end: TcpListener,
}

impl Firefox {
    /// Starts a browser that takes any certificate, and permits notifications.
    pub(crate) fn start(site: &Site, push_service: SocketAddr) -> Self {
        let address = free_address();
        let dead_end = TcpListener::bind("127.0.0.1:0").unwrap();
        let preferences = json!({
            "marionette.port": address.port(),
            "dom.push.serverURL": format!("ws://{push_service}/"),
            "dom.push.testing.allowInsecureServerURL": true,
            "permissions.default.desktop-notification": 1,
            "alerts.useSystemBackend": false,
            "network.manage-offline-status": false,
            // All but localhost goes to a proxy that never answers, so no real service is called.
            "network.proxy.type": 1,
            "network.proxy.socks": "127.0.0.1",
            "network.proxy.socks_port": dead_end.local_addr().unwrap().port(),
            "network.proxy.allow_bypass": false,
            "network.proxy.failover_direct": false,
        });
        let lines = preferences.as_object().unwrap().iter();
        let lines = lines.map(|(name, value)| format!("user_pref({name:?}, {value});\n"));
        let profile = site.root.path().join("firefox");
        fs::create_dir(&profile).unwrap();
        fs::write(profile.join("user.js"), String::from_iter(lines)).unwrap();
        let home = format!("HOME={}", text(&profile));
        let flags = "firefox-esr --headless --marionette --remote-allow-system-access --profile";
        let command = [&*home].into_iter().chain(flags.split(' ')).chain([text(&profile)]);
        let mut process = Process::unattended("env", command, site.system.log("firefox"));
        process.start();
        let stream = poll(patience(), 100, || TcpStream::connect(address).ok()).expect("faces.sh");
        stream.set_read_timeout(Some(patience())).unwrap();
        let mut firefox =
            Self { connection: BufReader::new(stream), _process: process, _dead_end: dead_end };
        firefox.receive();
        firefox.ask("WebDriver:NewSession", &json!({ "acceptInsecureCerts": true })).unwrap();
        // Marionette has turned this off.
        firefox.until("chrome", "!Services.prefs.setBoolPref('dom.push.connection.enabled', true)");
        firefox
    }

    pub(crate) fn go(&mut self, url: &str) {
        self.enter("content");
        self.ask("WebDriver:Navigate", &json!({ "url": url })).unwrap();
    }

    /// Waits until an expression is truthy in the page (`content`), or in the browser (`chrome`).
    #[track_caller]
    pub(crate) fn until(&mut self, context: &str, expression: &str) -> Value {
        self.enter(context);
        let script = json!({ "script": format!("return ({expression}) || null"), "args": [] });
        let mut last = Ok(Value::Null);
        let found = poll(patience(), 100, || {
            last = self.ask("WebDriver:ExecuteScript", &script);
            last.clone().ok().filter(|it| !it.is_null())
        });
        assert!(found.is_some(), "never: {expression}: {last:?}");
        found.unwrap()
    }

    #[track_caller]
    pub(crate) fn click(&mut self, css: &str) {
        let id = self.element(css);
        self.ask("WebDriver:ElementClick", &json!({ "id": id })).unwrap();
    }

    #[track_caller]
    pub(crate) fn submit(&mut self, css: &str, text: &str) {
        let keys = json!({ "id": self.element(css), "text": format!("{text}\u{e006}") });
        self.ask("WebDriver:ElementSendKeys", &keys).unwrap();
    }

    /// Waits for the window of a notification, keeps a picture of it, and closes it. Returns its
    /// title and text.
    pub(crate) fn notification(&mut self, name: &str) -> Value {
        let mut shown = self.until("chrome", include_str!("notification.js"));
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots");
        fs::create_dir_all(&folder).unwrap();
        let picture = STANDARD.decode(shown["picture"].as_str().unwrap()).unwrap();
        fs::write(folder.join(format!("{name}.png")), picture).unwrap();
        shown["text"].take()
    }

    #[track_caller]
    fn element(&mut self, css: &str) -> Value {
        let found = self.until("content", &format!("document.querySelector({css:?})"));
        found.as_object().unwrap().values().next().unwrap().clone()
    }

    fn enter(&mut self, context: &str) {
        self.ask("Marionette:SetContext", &json!({ "value": context })).unwrap();
    }

    fn ask(&mut self, command: &str, parameters: &Value) -> Result<Value, Value> {
        let request = json!([0, 1, command, parameters]).to_string();
        write!(self.connection.get_mut(), "{}:{request}", request.len()).unwrap();
        let [_, _, error, result]: [Value; 4] = serde_json::from_value(self.receive()).unwrap();
        if error.is_null() { Ok(result["value"].clone()) } else { Err(error) }
    }

    fn receive(&mut self) -> Value {
        let length = (&mut self.connection).split(b':').next().unwrap().unwrap();
        let length = String::from_utf8(length).unwrap().parse().unwrap();
        serde_json::from_reader((&mut self.connection).take(length)).unwrap()
    }
}
