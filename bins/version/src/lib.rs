//! The version of a program, with the commit that it was built from.
//!
//! This is a macro, because a build script would rebuild its package's library and tests at each
//! commit. Use it only in programs.

use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::TokenStream;

/// Expands to a text such as `0.1.1+4261216`, with `.dirty` at its end if tracked files have
/// uncommitted changes. Outside a git checkout, the commit is that in the variable
/// `TELEGRAPH_COMMIT`, or is left out.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    let root = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default()).join("../..");
    let given = || std::env::var("TELEGRAPH_COMMIT").ok().filter(|it| !it.is_empty());
    let suffix = commit(&root).or_else(given).map(|it| format!("+{it}")).unwrap_or_default();
    // Cargo builds the program again when a variable or file that it reads has changed.
    let mut code = String::from(r#"const _: Option<&str> = option_env!("TELEGRAPH_COMMIT");"#);
    for file in head_files(&root) {
        code += &format!("const _: &[u8] = include_bytes!({file:?});");
    }
    let code = format!(r#"{{ {code} concat!(env!("CARGO_PKG_VERSION"), {suffix:?}) }}"#);
    code.parse().expect("texts are quoted")
}

fn commit(root: &Path) -> Option<String> {
    let head = git(root, &["rev-parse", "HEAD"])?;
    let changes = git(root, &["status", "--porcelain", "-uno"])?;
    Some(format!("{head:.7}{}", if changes.is_empty() { "" } else { ".dirty" }))
}

/// Returns the files of which one changes with the commit.
fn head_files(root: &Path) -> Vec<PathBuf> {
    let branch = git(root, &["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref());
    let files = names.filter_map(|name| git(root, &["rev-parse", "--git-path", name]));
    files.map(|file| root.join(file)).filter(|file| file.is_file()).collect()
}

/// Runs git for the repository at `root`, and never for one that merely contains that folder.
fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    git.args(["--git-dir=.git", "--no-optional-locks"]).args(arguments).current_dir(root);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().into())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    #[ignore = "needs git: .ci/run tool-tests"]
    fn commits_and_edits_change_the_version_and_a_copy_has_none() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        assert_eq!((commit(root), head_files(root)), (None, Vec::new()));
        git(root, &["init"]).expect("this test needs git");
        let [first, second] = ["a", "b"].map(|text| {
            fs::write(root.join("file"), text).unwrap();
            git(root, &["add", "file"]).unwrap();
            let line = "-c user.name=test -c user.email=test@localhost commit --no-gpg-sign -nm x";
            git(root, &Vec::from_iter(line.split(' '))).unwrap();
            let watched = head_files(root).into_iter().map(|file| fs::read(file).unwrap());
            (commit(root).unwrap(), Vec::from_iter(watched))
        });
        assert!(first.0.len() == 7 && first.0 != second.0 && first.1 != second.1);
        fs::write(root.join("file"), "edited").unwrap();
        assert_eq!(commit(root), Some(second.0 + ".dirty"));
        fs::create_dir(root.join("vendored")).unwrap();
        assert_eq!(commit(&root.join("vendored")), None);
    }
}
