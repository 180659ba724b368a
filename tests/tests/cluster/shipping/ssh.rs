//! Commands reach a node through OpenSSH, with a server and keys of the test's own.

use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use tokio::net::TcpListener;
use tokio::process::Command;

use super::{Desk, Said};

/// Starts a server on loopback, and writes an `ssh` that knows it as `play` and notes its process ids.
async fn start_sshd(desk: &Desk) {
    for key in ["host", "user"] {
        let mut keygen = Command::new("ssh-keygen");
        Said::by(keygen.args(["-t", "ed25519", "-N", "", "-f"]).arg(desk.path(key)))
            .await
            .ok("");
    }
    // Only a server of root needs this folder.
    let _ = std::fs::create_dir("/run/sshd");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, dir) = (
        listener.local_addr().unwrap().port(),
        desk.path("").display().to_string(),
    );
    desk.write("sshd_config", format!("HostKey {dir}host\nAuthorizedKeysFile {dir}allowed\nStrictModes no\nAuthenticationMethods publickey\nKexAlgorithms curve25519-sha256\n"));
    desk.write(
        "ssh_config",
        format!(
            "HostName 127.0.0.1\nPort {port}\nHostKeyAlias play\nIdentityFile {dir}user\nIdentityAgent none\n\
         UserKnownHostsFile {dir}known\nStrictHostKeyChecking yes\n"
        ),
    );
    desk.write(
        "bin/ssh",
        "#!/bin/sh\necho $$ >> pids\nexec /usr/bin/ssh -F ssh_config \"$@\"\n",
    );
    std::fs::set_permissions(desk.path("bin/ssh"), PermissionsExt::from_mode(0o755)).unwrap();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let socket = OwnedFd::from(socket.into_std().unwrap());
            let mut sshd = Command::new("/usr/sbin/sshd");
            sshd.args(["-i", "-f", &format!("{dir}sshd_config")]);
            sshd.stdin(socket.try_clone().unwrap()).stdout(socket).spawn().unwrap();
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs sshd"]
async fn commands_go_through_ssh_name_each_obstacle_and_leave_no_process() {
    const TOKEN: &str = "the-token-of-this-test";
    let desk = Desk::with(|spec| {
        spec.set("ops.token", TOKEN);
    })
    .await;
    let user = Said::by(Command::new("id").arg("-un")).await.out;
    let url = format!("{}@play/{}", user.trim(), desk.node.ops_address());
    let run = async |line: &str| {
        Said::by(
            desk.command(line)
                .env("PATH", desk.path("bin"))
                .env("ROOKERY_OPS_URL", &url),
        )
        .await
    };
    let read = |file| std::fs::read_to_string(desk.path(file)).unwrap();

    run("status").await.fails("install OpenSSH");
    start_sshd(&desk).await;
    run("status").await.fails("does not trust the server's host key");
    desk.write("known", format!("play {}", read("host.pub")));
    run("status").await.fails("refuses the login");
    desk.write("allowed", format!("restrict {}", read("user.pub")));
    run("status").await.fails("the server forbids forwarding to");
    desk.write(
        "allowed",
        format!("restrict,port-forwarding,command=\"false\" {}", read("user.pub")),
    );
    let deaf = tokio::net::TcpSocket::new_v4().unwrap();
    deaf.bind(([127, 0, 0, 1], 0).into()).unwrap();
    run(&format!(
        "status --ops ssh://play/{}",
        deaf.local_addr().unwrap().port()
    ))
    .await
    .fails("no node listens at");
    run("deploy --list").await.fails("ROOKERY_OPS_TOKEN");
    run("health").await.ok("ready");

    let (deploy, logins) = (
        format!("deploy --page site --token {TOKEN}"),
        read("pids").lines().count(),
    );
    desk.write_site(2);
    run(&deploy).await.ok("release 1 is active");
    assert_eq!(read("pids").lines().count(), logins + 1);
    desk.write_site(20);
    run(&deploy).await.ok("sent 18.0 MiB");
    assert!(desk.served("/19.bin").await.unwrap().into_bytes() == vec![19; 1 << 20]);
    assert!(read("pids").lines().all(|pid| !Path::new("/proc").join(pid).exists()));
}
