//! Headless Chromium, driven with real keys and clicks.

use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use fantoccini::wd::WebDriverCompatibleCommand;
use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::{Value, json};
use telegraph_service::testing::Process;
use telegraph_system_tests::site::link;
use telegraph_test_support::{comes_true, free_port};
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// Keys of WebDriver. A modifier is held until the end of the text.
const KEYS: [(&str, &str); 11] = [
    ("<ctrl>", "\u{e009}"),
    ("<shift>", "\u{e008}"),
    ("<alt>", "\u{e00a}"),
    ("<tab>", "\u{e004}"),
    ("<esc>", "\u{e00c}"),
    ("<up>", "\u{e013}"),
    ("<left>", "\u{e012}"),
    ("<right>", "\u{e014}"),
    ("<del>", "\u{e017}"),
    ("<down>", "\u{e015}"),
    ("\n", "\u{e006}"),
];

const MOUSE: &str = "--blink-settings=primaryHoverType=2,availableHoverTypes=2";

const HELPERS: &str = "const $ = (it) => document.querySelector(it);
    const $$ = (it) => [...document.querySelectorAll(it)];
    const find = (css, text) => $$(css).findLast((it) =>
        it.checkVisibility({ visibilityProperty: true }) && it.textContent.includes(text));
    const frame = () => new Promise((it) => requestAnimationFrame(() => setTimeout(it)));";

pub(crate) struct Browser {
    client: Client,
    runtime: Runtime,
    driver: Child,
    folder: TempDir,
}

/// Command that only Chromium's driver has: its path, and its body.
#[derive(Debug)]
struct Extension(&'static str, Value);

impl WebDriverCompatibleCommand for Extension {
    fn endpoint(
        &self,
        base: &url::Url,
        session: Option<&str>,
    ) -> Result<url::Url, url::ParseError> {
        base.join(&format!("session/{}/{}", session.unwrap(), self.0))
    }

    fn method_and_body(&self, _: &url::Url) -> (http::Method, Option<String>) {
        (http::Method::POST, Some(self.1.to_string()))
    }
}

impl Browser {
    /// Starts a browser with the link of a program.
    pub(crate) fn open(program: &mut Process) -> Self {
        let browser = Self::start(&[MOUSE]);
        browser.go(&link(program));
        browser
    }

    /// Starts a laptop's or a phone's browser with a lasting profile. It takes any certificate.
    pub(crate) fn with_profile(profile: &Path, is_phone: bool) -> Self {
        let flags = [
            MOUSE,
            "--ignore-certificate-errors",
            &format!("--user-data-dir={}", profile.display()),
        ];
        let browser = Self::start(&flags[usize::from(is_phone)..]);
        if is_phone {
            let size =
                json!({ "width": 375, "height": 667, "deviceScaleFactor": 1, "mobile": true });
            browser.devtools("Emulation.setDeviceMetricsOverride", size);
            browser.devtools("Emulation.setTouchEmulationEnabled", json!({ "enabled": true }));
        }
        browser
    }

    fn start(further_flags: &[&str]) -> Self {
        let (folder, runtime) = (tempfile::tempdir().unwrap(), Runtime::new().unwrap());

        // With port 0, the driver takes a free IPv6 port, and exits if that port is taken for IPv4.
        let port = free_port();
        let mut command = Command::new("chromedriver");
        command.arg(format!("--port={port}")).env("TMPDIR", folder.path());
        let mut driver =
            command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("see faces.sh");
        let mut output = BufReader::new(driver.stdout.take().unwrap());
        let mut printed = String::new();
        while !printed.contains("successfully") {
            let length = output.read_line(&mut printed).unwrap();
            assert!(length > 0, "chromedriver has not started:\n{printed}");
        }
        std::thread::spawn(move || io::copy(&mut output, &mut io::sink()));

        let address = format!("http://127.0.0.1:{port}");
        let flags = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--no-proxy-server",
            "--host-resolver-rules=MAP *.test 127.0.0.1",
        ];
        let flags = [&flags, further_flags].concat();
        let wanted = json!({
            "goog:chromeOptions": {
                "args": flags,
                "prefs": { "download.default_directory": folder.path() },
            },
            "timeouts": { "script": 300_000 },
        });
        let mut builder = ClientBuilder::new(HttpConnector::new());
        let client = runtime
            .block_on(builder.capabilities(wanted.as_object().unwrap().clone()).connect(&address))
            .unwrap();
        let browser = Self { client, runtime, driver, folder };
        browser.resize(1000, 680);
        browser
    }

    pub(crate) fn go(&self, address: &str) {
        self.runtime.block_on(self.client.goto(address)).unwrap();
    }

    pub(crate) fn reload(&self) {
        self.runtime.block_on(self.client.refresh()).unwrap();
    }

    /// Goes on in the other of two windows.
    pub(crate) fn switch_window(&self) {
        let (own, mut other) = (self.runtime.block_on(self.client.window()).unwrap(), None);
        assert!(comes_true(|| {
            other = self
                .runtime
                .block_on(self.client.windows())
                .unwrap()
                .into_iter()
                .find(|it| *it != own);
            other.is_some()
        }));
        self.runtime.block_on(self.client.switch_to_window(other.unwrap())).unwrap();
    }

    pub(crate) fn devtools(&self, command: &str, parameters: Value) -> Value {
        let command =
            Extension("goog/cdp/execute", json!({ "cmd": command, "params": parameters }));
        self.runtime.block_on(self.client.issue_cmd(command)).unwrap()
    }

    /// Returns the warnings and errors of the console since the last call.
    pub(crate) fn console(&self) -> String {
        let command = Extension("se/log", json!({ "type": "browser" }));
        self.runtime.block_on(self.client.issue_cmd(command)).unwrap_or_default().to_string()
    }

    pub(crate) fn resize(&self, width: u32, height: u32) {
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", size);
    }

    fn try_eval(&self, expression: &str) -> Result<Value, String> {
        let script = format!("{HELPERS} return (async () => {expression})()");
        self.runtime.block_on(self.client.execute(&script, Vec::new())).map_err(|it| it.to_string())
    }

    /// Returns the value of an expression or a block, which may await.
    #[track_caller]
    pub(crate) fn eval(&self, expression: &str) -> Value {
        self.try_eval(expression).unwrap()
    }

    #[track_caller]
    pub(crate) fn until(&self, condition: &str) -> &Self {
        assert!(
            comes_true(|| self.try_eval(&format!("!!({condition})")) == Ok(true.into())),
            "never: {condition}"
        );
        self
    }

    /// Waits for a visible element with a text.
    #[track_caller]
    pub(crate) fn see(&self, css: &str, text: &str) -> &Self {
        self.until(&format!("find({}, {})", json!(css), json!(text)))
    }

    #[track_caller]
    pub(crate) fn gone(&self, css: &str) -> &Self {
        self.until(&format!("!find({}, '')", json!(css)))
    }

    #[track_caller]
    pub(crate) fn text(&self, css: &str) -> String {
        self.see(css, "")
            .eval(&format!("find({}, '').textContent", json!(css)))
            .as_str()
            .unwrap()
            .into()
    }

    /// Clicks the last visible element with a text. Repeats that if the element has moved away from
    /// under the pointer.
    #[track_caller]
    pub(crate) fn click(&self, css: &str, text: &str) -> &Self {
        let aim = format!(
            "{{ const it = find({}, {}); delete sessionStorage.clicked;
            addEventListener('click', (event) => {{
                if (it.contains(event.target)) return sessionStorage.clicked = 1;
                event.stopPropagation();
                event.preventDefault();
            }}, {{ capture: true, once: true, signal: (aim = new AbortController()).signal }});
            return it; }}",
            json!(css),
            json!(text)
        );
        let attempt = || {
            let found = self.see(css, text).try_eval(&aim).ok()?;
            let id = found.as_object()?.values().next()?.as_str()?.to_owned();
            let _ = self.runtime.block_on(
                fantoccini::elements::Element::from_element_id(self.client.clone(), id.into())
                    .click(),
            );
            Some(())
        };
        let has_hit = || {
            (0..9)
                .find_map(|_| self.try_eval("(window.aim?.abort(), !!sessionStorage.clicked)").ok())
                == Some(true.into())
        };
        assert!(comes_true(|| attempt().is_some() & has_hit()), "cannot click {css} {text}");
        self
    }

    #[track_caller]
    pub(crate) fn press(&self, label: &str) -> &Self {
        self.click("button", label)
    }

    /// Presses a button of the `mouse`, or a finger for `touch`, on the middle of an element.
    #[track_caller]
    pub(crate) fn point(&self, kind: &str, button: u8, css: &str) -> &Self {
        let origin = self.see(css, "").eval(&format!("find({}, '')", json!(css)));
        let steps = json!([
            { "type": "pointerMove", "origin": origin, "x": 0, "y": 0 },
            { "type": "pointerDown", "button": button },
            { "type": "pointerUp", "button": button },
        ]);
        let actions = json!({ "actions": [{
            "type": "pointer", "id": kind, "parameters": { "pointerType": kind }, "actions": steps,
        }] });
        self.runtime.block_on(self.client.issue_cmd(Extension("actions", actions))).unwrap();
        self
    }

    #[track_caller]
    pub(crate) fn tap(&self, css: &str) -> &Self {
        self.point("touch", 0, css)
    }

    /// Opens a dialog by its button.
    #[track_caller]
    pub(crate) fn dialog(&self, name: &str) -> &Self {
        self.gone("dialog")
            .click(&format!("[data-do={name}]"), "")
            .see(&format!("dialog[data-name={name}]"), "")
    }

    /// Types into the element that has the focus.
    #[track_caller]
    pub(crate) fn keys(&self, keys: &str) -> &Self {
        let mut strokes = Vec::new();
        let mut held = Vec::new();
        for key in
            KEYS.iter().fold(keys.to_owned(), |all, (name, key)| all.replace(name, key)).chars()
        {
            strokes.push(json!({ "type": "keyDown", "value": key }));
            let is_modifier = ('\u{e008}'..='\u{e00a}').contains(&key);
            if is_modifier { &mut held } else { &mut strokes }
                .push(json!({ "type": "keyUp", "value": key }));
        }
        strokes.extend(held);
        let actions = json!({ "actions": [{ "type": "key", "id": "keys", "actions": strokes }] });
        self.runtime.block_on(self.client.issue_cmd(Extension("actions", actions))).unwrap();
        self
    }

    /// Fills the fields from the one with the focus on, and submits their form.
    pub(crate) fn fill(&self, values: &[&str]) -> &Self {
        for (index, value) in values.iter().enumerate() {
            self.keys(if index == 0 { "<ctrl>a" } else { "<tab>" })
                .devtools("Input.insertText", json!({ "text": value }));
        }
        self.keys("\n")
    }

    #[track_caller]
    pub(crate) fn say(&self, text: &str) -> &Self {
        self.gone("dialog").click("#text", "").fill(&[text])
    }

    pub(crate) fn choose(&self, css: &str, value: &str) -> &Self {
        let element = self.runtime.block_on(self.client.find(Locator::Css(css))).unwrap();
        match value.starts_with('/') {
            true => self.runtime.block_on(element.send_keys(value)).unwrap(),
            false => self.runtime.block_on(element.select_by_value(value)).unwrap(),
        }
        self
    }

    pub(crate) fn downloaded(&self, name: &str) -> PathBuf {
        let path = self.folder.path().join(name);
        assert!(
            comes_true(|| path.metadata().is_ok_and(|it| it.len() > 0)),
            "{name} is not downloaded"
        );
        path
    }

    /// Returns the accessibility tree as lines of role and name.
    pub(crate) fn accessible(&self) -> Vec<String> {
        let tree = self.devtools("Accessibility.getFullAXTree", json!({}));
        let nodes = tree["nodes"].as_array().unwrap().iter().filter(|it| it["ignored"] == false);
        nodes
            .map(|it| {
                ["role", "name"]
                    .map(|part| it[part]["value"].as_str().unwrap_or_default())
                    .join(": ")
            })
            .collect()
    }

    /// Keeps a screenshot, and checks a state: the rules of WCAG 2.2 AA, its width, and the
    /// console.
    #[track_caller]
    pub(crate) fn check(&self, name: &str) -> &Self {
        self.screenshot(name);
        let console = self.console();
        assert!(!console.contains("Uncaught") && !console.contains("Security Policy"), "{console}");
        self.until("document.documentElement.scrollWidth <= innerWidth");
        let rules = std::env::var("AXE").expect("faces.sh names the script of axe-core");
        if self.eval("!window.axe") == true {
            self.devtools(
                "Runtime.evaluate",
                json!({ "expression": fs::read_to_string(rules).unwrap() }),
            );
        }
        let mut found = Value::Null;
        // The rules take a while, and misjudge elements that an update replaces meanwhile.
        let is_clean = (0..3).any(|_| {
            found = self.eval(include_str!("rules.js"));
            found == json!([])
        });
        assert!(is_clean, "{name}: {found:#}");
        self
    }

    /// Checks a state in the page's language: in English light, in Spanish dark, and both narrow.
    #[track_caller]
    pub(crate) fn check_looks(&self, name: &str) -> &Self {
        let language = self.eval("$(':root').lang").as_str().unwrap().to_owned();
        let scheme = if language == "en" { "light" } else { "dark" };
        let features = json!([{ "name": "prefers-color-scheme", "value": scheme }]);
        self.devtools("Emulation.setEmulatedMedia", json!({ "features": features }));
        for (width, height, suffix) in [(340, 640, "-narrow"), (1000, 680, "")] {
            self.resize(width, height);
            self.until("$$('dialog').every((it) => it.offsetLeft + it.offsetWidth <= innerWidth)");
            self.check(&format!("{name}-{language}{suffix}"));
        }
        self
    }

    fn screenshot(&self, name: &str) {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots");
        fs::create_dir_all(&folder).unwrap();
        if let Ok(picture) = self.runtime.block_on(self.client.screenshot()) {
            fs::write(folder.join(format!("{name}.png")), picture).unwrap();
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.screenshot(&format!("failed-{}", self.driver.id()));
            println!(
                "failed-{}.png: {:?}\n{}",
                self.driver.id(),
                self.try_eval("document.body.innerText.slice(-700)"),
                self.console()
            );
        }
        let _ = self.runtime.block_on(self.client.clone().close());
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}
