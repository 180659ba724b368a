// Tests going from the .deb and a host name to a game over HTTPS and datagrams, which survives an upgrade and a reboot.
// scripts/checks/online runs it on the machines of online/machines.
// Usage: node online.mjs BINARY DIR OUT_DIR

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { ARRIVE_MS, eventually, play, Tab } from "../browser/stage.mjs";
import { Workshop } from "../browser/workshop.mjs";

const NAME = "play.example.net";
const RETRY_MS = 1000;
const WITHIN_MS = 4 * ARRIVE_MS;
const shop = new Workshop(process.argv[2], process.argv[3]);

/** @param {string} line @returns {Promise<string>} */
const onServer = (line) => shop.run(`ssh root@${NAME} '${line}'`);
/** @returns {Promise<string>} */
const currentRun = () => onServer("systemctl is-active rookery && systemctl show --property InvocationID rookery");

/** @param {() => Promise<unknown>} attempt @returns {Promise<void>} */
async function succeeds(attempt) {
  let last = "";
  const probe = async () => {
    if (last) await setTimeout(RETRY_MS);
    last = await attempt().then(() => "", String);
    return !last;
  };
  await eventually(() => last, probe, WITHIN_MS);
}

/** @returns {Promise<{ ended: Promise<number> }>} */
async function boot() {
  const options = "--register=no --keep-unit --link-journal=no --resolv-conf=off --network-namespace-path=/run/netns/server";
  const group = `/sys/fs/cgroup/boot-${Date.now()}`;
  const server = shop.start(
    `mkdir ${group} && echo $$ > ${group}/cgroup.procs && exec systemd-nspawn ${options} --directory disk/root --boot`,
  );
  await server.says(/Reached target.*Multi-User/);
  await succeeds(() => onServer("true"));
  return server;
}

/** @param {string} name @returns {Promise<void>} */
const hasCertificate = (name) => succeeds(() => shop.run(`curl -sS --cacert root.pem https://${name}/`));

/** @returns {Promise<void>} */
async function admitsSudoers() {
  for (const user of ["ana", "ben"]) await shop.run(`rookery status --ops ${user}@${NAME}`);
  await assert.rejects(shop.run(`rookery status --ops eve@${NAME}`), /the account eve is no operator/);
}

/** @returns {Promise<void>} */
async function upgradesUnchanged() {
  await onServer("mv /etc/rookery/environment . && apt install -y ./old.deb && echo \\# edited >> /etc/rookery/rookery.toml");
  await onServer("systemctl enable --now rookery");
  await succeeds(() => onServer("rookery health"));
  const before = await currentRun();
  // dpkg fails when it has a question, since nobody answers.
  assert.match(await onServer("apt install -y ./rookery.deb"), /runs its old program/);
  assert.equal(await currentRun(), before);
  await onServer("cp environment /etc/rookery/ && systemctl restart rookery");
  await succeeds(() => onServer("rookery health"));
  await admitsSudoers();
  await shop.run(`curl -sS http://${NAME}:7700/ && ! grep "GET /dir" pebble.log`);
  assert.doesNotMatch(await onServer("ss -ltun"), /:(80|443) /);
}

/** Waits until the match has confirmed more inputs over datagrams. @param {Tab} tab @returns {Promise<string>} the match and the seat */
async function playsOn({ page }) {
  const patience = { timeout: WITHIN_MS };
  await page.waitForFunction(() => globalThis.game?.link === "online" && game.transport === "datagrams", null, patience);
  await page.waitForFunction((count) => me.predictions > count + 60, await page.evaluate(() => me.predictions), patience);
  return page.evaluate(() => `${match.id} ${match.seat} ${performance.timeOrigin}`);
}

/** @param {{ check(sentence: string, body: () => Promise<void>): Promise<void>, tab: Function }} stage @param {{ out: string }} given */
async function goOnline(stage, { out }) {
  const { check } = stage;
  const server = await boot();
  await check("an edited installation of 0.3.0 upgrades without a question, a restart or an authority", upgradesUnchanged);
  await onServer("apt purge -y rookery && rm -rf /var/lib/private/rookery && install -D environment /etc/rookery/environment");

  const install = `ROOKERY_DOMAIN=${NAME} apt install -y ./rookery.deb`;
  await check("the installation says so when another server has port 443", async () => {
    await onServer("systemd-run --unit other --socket-property ListenStream=443 true");
    await assert.rejects(onServer(install), /:443.*did not start/s);
    await onServer("! systemctl is-active rookery && ! systemctl is-enabled rookery && test ! -e /etc/rookery/domain");
  });
  await onServer("systemctl stop other.socket");
  await onServer("groupdel rookery-ops && cp rookery.deb /home/ana/");
  const said = await shop.run(`ssh ana@${NAME} 'sudo ${install}'`);
  await check("those who may use sudo are operators, and another account is not", admitsSudoers);
  await check("one command starts a server with a certificate, whose port 80 redirects", async () => {
    await hasCertificate(NAME);
    assert.equal(await shop.run(`curl -sS -o /dev/null -w '%{redirect_url}' 'http://${NAME}/a?b=c'`), `https://${NAME}/a?b=c`);
  });
  await check("the node is not root, and its only capability is to bind ports", async () => {
    const status = await onServer("cat /proc/$(systemctl show --property MainPID --value rookery)/status");
    assert.match(status, /Uid:\t[1-9].*CapEff:\t0+400\nCapBnd:\t0+400\n/s);
  });
  await check("`rookery node --domain` beside the service names the service", async () => {
    await assert.rejects(onServer(`env $(cat /etc/rookery/environment) rookery node --domain ${NAME}`), /service/);
  });

  await shop.run("rookery new swarm --template arena");
  appendFileSync(`${shop.dir}/swarm/client/main.ts`, "Object.assign(globalThis, { game, match, me });\n");
  await shop.run(`cd swarm && ${/rookery deploy \S+ \S+/.exec(said)}`);
  const tab = await stage.tab("Rook", { viewport: { width: 400, height: 300 } });
  await tab.page.goto(`http://${NAME}/?name=Rook`);
  const seat = await playsOn(tab);
  await check("after the `rookery deploy` that the package prints, Chromium plays over HTTPS and datagrams", async () => {
    assert.equal(new URL(tab.page.url()).origin, `https://${NAME}`);
    assert.deepEqual(tab.complaints, []);
  });
  await check("commands reach the public port over TLS, where a token of the class `release` deploys and does nothing else", async () => {
    await onServer("echo ROOKERY_RELEASES__PUBLIC=true >> /etc/rookery/environment && systemctl restart rookery");
    await succeeds(() => onServer("rookery health"));
    const [token] = /rookery_op_[\w-]+/.exec(await onServer("rookery operator add ci --class release"));
    const rookery = `cd swarm && SSL_CERT_FILE=../root.pem ROOKERY_OPS_TOKEN=${token} rookery`;
    appendFileSync(`${shop.dir}/swarm/client/index.html`, "<!-- second -->\n");
    assert.match(await shop.run(`${rookery} deploy --ops https://${NAME}`), /release 2/);
    await assert.rejects(shop.run(`${rookery} status --ops https://${NAME}`), /USER@HOST/);
    assert.match(await shop.run(`${rookery} call --url https://${NAME} match.list`), new RegExp(seat.split(" ")[0]));
    assert.equal(await playsOn(tab), seat);
  });
  await check("the package is installed again under play, and the match continues", async () => {
    const before = await currentRun();
    await onServer("apt install -y --reinstall ./rookery.deb");
    assert.notEqual(await currentRun(), before);
    assert.equal(await playsOn(tab), seat);
  });
  await check("the server reboots, and the match continues with the first certificate", async () => {
    await onServer("systemd-run --on-active 1 --timer-property AccuracySec=1ms systemctl start poweroff.target");
    await server.ended;
    await boot();
    assert.equal(await playsOn(tab), seat);
    assert.equal(await shop.run('grep -c "Issued certificate" pebble.log'), "1\n");
  });
  await tab.page.screenshot({ path: `${out}/online.png` });
  await tab.page.close();
  await check("policy-rc.d can forbid the restart", async () => {
    const before = await currentRun();
    await onServer("echo exit 101 | install /dev/stdin /usr/sbin/policy-rc.d && dpkg-reconfigure rookery");
    assert.equal(await currentRun(), before);
  });
  await check("dpkg-reconfigure changes the name", async () => {
    await onServer("ROOKERY_DOMAIN=other.example.net dpkg-reconfigure rookery");
    await hasCertificate("other.example.net");
  });
}

/** @type {typeof goOnline} */
const keepingLog = (stage, given) =>
  goOnline(stage, given).finally(() => shop.run(`journalctl --directory disk/root/var/log/journal > '${given.out}/online.log'`));

await play("online.mjs", Tab, 300, keepingLog);
