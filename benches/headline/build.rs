//! Generates the client of etcd's service with protox, which needs no protoc on the build machine.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::Compiler::new(["proto"])?
        .include_imports(true)
        .open_files(["etcd.proto"])?
        .file_descriptor_set();
    tonic_prost_build::configure()
        .build_server(false)
        // Values are shared instead of copied, as in the other compared client.
        .bytes(".etcdserverpb")
        .compile_fds(descriptors)?;
    Ok(())
}
