//! Commands reach a node through OpenSSH, with a server and keys of the test's own.

use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rookery_tests::harness::free_ports;
use tokio::net::TcpListener;
use tokio::process::Command;

use super::{Desk, Said};

/// Starts an SSH server on loopback. Also writes an `ssh` wrapper script that knows the server as `play` and records its own process ids.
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs sshd, root"]
async fn a_login_deploys_without_a_token_only_if_its_account_is_an_operator() {
    let desk = Desk::with(|spec| {
        spec.variable("ROOKERY_DEFAULT_OPS_GROUP", "daemon");
    })
    .await;
    start_sshd(&desk).await;
    let read = |file| std::fs::read_to_string(desk.path(file)).unwrap();
    desk.write("known", format!("play {}", read("host.pub")));
    desk.write("allowed", read("user.pub"));
    desk.write_site(0);
    let deploy = async |user: &str| {
        let line = format!("deploy --page site --ops ssh://{user}@play/{}", desk.node.ops_address());
        Said::by(desk.command(&line).env("PATH", desk.path("bin"))).await
    };
    deploy("bin").await.fails("the account bin is no operator");
    deploy("daemon").await.ok("release 1 is active");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs sshd"]
async fn a_large_deploy_through_a_jump_host_asks_for_its_passphrase_once() {
    let desk = Desk::new().await;
    start_sshd(&desk).await;
    let read = |file| std::fs::read_to_string(desk.path(file)).unwrap();
    let mut keygen = Command::new("ssh-keygen");
    keygen.args(["-t", "ed25519", "-a", "1", "-N", "open sesame", "-f"]);
    Said::by(keygen.arg(desk.path("gate"))).await.ok("");
    desk.write("known", format!("play {}", read("host.pub")));
    desk.write("allowed", read("user.pub") + &read("gate.pub"));
    desk.write("bin/ask", "#!/bin/sh\necho \"$1\" >> asked\necho open sesame\n");
    std::fs::set_permissions(desk.path("bin/ask"), PermissionsExt::from_mode(0o755)).unwrap();
    // One server is both hosts. The first key that a host's settings name is tried first.
    let hosts = format!(
        "Host gate\nIdentityFile {}\nHost jumped\nProxyJump gate\nHost piped\nProxyCommand ssh -W %h:%p gate\nHost *\n",
        desk.path("gate").display()
    );
    desk.write("ssh_config", hosts + &read("ssh_config"));
    for (host, first) in [("jumped", 0), ("piped", 20)] {
        desk.write_site(first + 20);
        desk.write("asked", "");
        let mut deploy = desk.command(&format!(
            "deploy --page site --ops ssh://{host}/{}",
            desk.node.ops_address()
        ));
        deploy.env("PATH", desk.path("bin"));
        deploy
            .env("SSH_ASKPASS", desk.path("bin/ask"))
            .env("SSH_ASKPASS_REQUIRE", "force");
        Said::by(&mut deploy).await.ok("sent 20.0 MiB");
        assert_eq!(read("asked").lines().count(), 1, "{host}: {}", read("asked"));
    }

    let deaf = tokio::net::TcpSocket::new_v4().unwrap();
    deaf.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let port = deaf.local_addr().unwrap().port();
    let down = format!("Host down\nProxyCommand ssh -W 127.0.0.1:{port} play\n");
    desk.write("ssh_config", down + &read("ssh_config"));
    let mut status = desk.command("status --ops ssh://down");
    Said::by(status.env("PATH", desk.path("bin")))
        .await
        .fails("the jump host or proxy does not reach");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs sshd"]
async fn the_manuals_deploy_key_reaches_the_node_and_nothing_else() {
    let desk = Desk::new().await;
    start_sshd(&desk).await;
    let read = |file| std::fs::read_to_string(desk.path(file)).unwrap();
    let listener = desk.node.ops_address().to_string();
    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/deploy.md");
    let manual = std::fs::read_to_string(manual)
        .unwrap()
        .replace("127.0.0.1:7702", &listener);
    let block = |start| {
        manual
            .split("```text\n")
            .find(|block| block.starts_with(start))
            .unwrap()
    };
    let (options, _) = block("restrict").split_once("ssh-ed25519").unwrap();
    desk.write("known", format!("play {}", read("host.pub")));
    desk.write("allowed", format!("{options}{}", read("user.pub")));
    let run = async |line: &str| {
        let mut command = desk.command(line);
        Said::by(command.env("PATH", desk.path("bin"))).await
    };
    let ssh = async |line: String| {
        let mut ssh = Command::new(desk.path("bin/ssh"));
        ssh.args(["-o", "ExitOnForwardFailure=yes"]).args(line.split(' '));
        Said::by(ssh.current_dir(desk.path(""))).await
    };
    let status = format!("status --ops ssh://play/{listener}");
    run(&status).await.ok("");
    let elsewhere = format!("status --ops ssh://play/{}", desk.node.client_address());
    run(&elsewhere).await.fails("forbids forwarding");
    assert_eq!(ssh("play echo shell".into()).await.out, "");
    for port in [0, free_ports(1)[0]] {
        let listen = ssh(format!("-R {port}:{listener} play true")).await;
        listen.fails("remote port forwarding failed");
    }

    let user = Said::by(Command::new("id").arg("-un")).await.out;
    let (rules, _) = block("Match").split_once("```").unwrap();
    desk.write(
        "sshd_config",
        read("sshd_config") + &rules.replace("deploy", user.trim()),
    );
    run(&status).await.ok("");
    let listen = ssh(format!("-R {}:{listener} play true", desk.path("socket").display())).await;
    listen.fails("remote port forwarding failed");
}
