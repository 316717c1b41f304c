//! Test that the table of features is true to the tests.

#[test]
fn every_row_of_the_table_of_features_names_existing_tests() {
    let rows =
        include_str!("../../../tests/README.md").lines().filter(|line| line.starts_with("| "));
    for row in rows.filter(|row| *row != "| feature | test |") {
        let tests: Vec<_> = row.split('`').filter_map(|quoted| quoted.split_once("::")).collect();
        assert!(!tests.is_empty(), "{row}");
        for (file, name) in tests {
            let source =
                std::fs::read_to_string(format!("{}/../{file}", env!("CARGO_MANIFEST_DIR")))
                    .unwrap();
            let (before, _) = source.split_once(&format!("fn {name}()")).expect(name);
            assert!(before.lines().rev().take(3).any(|line| line.contains("test")), "{name}");
        }
    }
}
