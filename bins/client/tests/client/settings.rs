//! Tests of the settings, the languages, and the generated documents.

use std::process::Output;

use crate::harness::Site;
use crate::program::{code, json, person, registered};

fn text(output: &Output) -> String {
    String::from_utf8([&*output.stdout, &output.stderr].concat()).unwrap()
}

#[test]
fn a_flag_overrides_a_variable_which_overrides_the_file() {
    let site = Site::new();
    let alice = person(&site, "alice");
    std::fs::create_dir(&alice.profile).unwrap();
    let write = |text: &str| std::fs::write(alice.profile.join("config.toml"), text).unwrap();
    write("hidden = true\nreceipts = false\nport-mapping = true\nmanager = ['a:1', 'b:2']");
    let mut command = alice.command(&["--hidden=off", "config", "print"]);
    let printed = text(
        &command.env("TELEGRAPH_HIDDEN", "on").env("TELEGRAPH_RECEIPTS", "on").output().unwrap(),
    );
    let words = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    for line in [
        r#"hidden = "off" # flag"#,
        r#"receipts = "on" # environment"#,
        r#"port-mapping = "true" # file"#,
        r#"manager = "a:1,b:2" # file"#,
        r#"accept-all = "off" # default"#,
    ] {
        assert!(words.contains(line), "{line} in {printed}");
    }
    for (file, exit, part) in [
        (&*printed, 0, "hidden"),
        ("hiden = true", 2, "hiden is not a setting"),
        ("hidden = 7", 2, "hidden cannot be"),
        ("hidden", 2, "cannot be read"),
    ] {
        write(file);
        let output = alice.does(&["config", "print"]);
        assert!(code(&output) == exit && text(&output).contains(part), "{output:?}");
    }
}

#[test]
fn completions_and_the_manual_name_the_flags_of_commands() {
    let site = Site::new();
    let nobody = person(&site, "nobody");
    for shell in ["bash", "zsh", "fish"] {
        assert!(text(&nobody.does(&["completions", shell])).contains("for-both"), "{shell}");
    }
    let manual = text(&nobody.does(&["man"]));
    assert!(manual.contains(r"for\-both") && manual.contains("77  not accepted"), "{manual}");
    assert!(!nobody.profile.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn people_read_their_language_whatever_the_running_program_has_and_programs_read_english() {
    let (site, _manager) = Site::running().await;
    let ana = registered(&site, "ana");
    let _in_english = ana.run_with(&[]);
    let in_spain =
        |arguments: &[&str]| ana.command(arguments).env("LC_ALL", "es_ES.UTF-8").output().unwrap();
    for (arguments, part) in [
        (&["send", "ana", "hola"][..], "leído por ana"),
        (&["delete", "1"], "#1 eliminado"),
        (&["delete", "1"], "no existe ese mensaje"),
        (&["send", "--help"], "Responde al mensaje"),
        (&["block", "ana"], "tu propia cuenta"),
        (&["send", "ana", "--hidden", "off", "hola"], "escribe --hidden=off"),
        (&["timer", "ana", "5"], "no es una duración"),
        (&["sned"], "no existe el comando sned"),
        (&["requests", "--language", "en"], "no requests"),
    ] {
        let output = text(&in_spain(arguments));
        assert!(output.contains(part), "{output}");
    }
    assert!(text(&ana.does(&["requests", "--language=es"])).contains("no hay solicitudes"));
    let error = json(&in_spain(&["delete", "1", "--json"]));
    assert!(error["message"].as_str().unwrap().starts_with("there is no such"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn names_addresses_times_and_words_are_taken_as_people_type_them() {
    let (site, _manager) = Site::running().await;
    let ana = person(&site, "ana");
    let manager = format!("--manager=http://{}/", site.rest_address());
    let fingerprint = format!("--ca-fingerprint=fingerprint {}", site.fingerprint());
    let registered = ana.does(&["register", " @Ana ", &manager, &fingerprint]);
    assert_eq!(code(&registered), 0, "{registered:?}");
    let file = "strangers = 'Refuse'\ntimeout = '5 min'\nlock-after = 'OFF'";
    std::fs::write(ana.profile.join("config.toml"), file).unwrap();
    let _running = ana.run_with(&[]);
    for (arguments, exit, part) in [
        (&["send", "@ana ", "hola", "--wait", "READ", "--timeout", "300s"][..], 0, "ana"),
        (&["read", "@ana"], 0, "hola"),
        (&["search", "hola", "--with", "@ana"], 0, "hola"),
        (&["seen", "@ana"], 0, "ana"),
        (&["retention", "--messages", "1 Year"], 0, "1y"),
        (&["requests", "--language", "ES"], 0, "no hay solicitudes"),
        (&["timer", "ana", "500ms"], 2, "not a duration"),
        (&["timer", "ana", "6M"], 2, "6months"),
        (&["peers", "--timeout", "2h"], 2, "to 1 hour"),
        (&["send", "ana", "--hidden", "OFF", "hola"], 2, "--hidden=off"),
    ] {
        let output = ana.does(arguments);
        assert!(code(&output) == exit && text(&output).contains(part), "{output:?}");
    }
}
