// PgBouncer in transaction mode, in front of a server or a relay.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { psql } from "../../launch/database.mjs";
import { until } from "../../rig/waiting.mjs";
import { PASSWORD, PORT, storeUrl } from "./postgres.mjs";

export async function startPooler(site, server) {
  const [host, home] = [site.host(), site.folder("pgbouncer")];
  const [users, config] = [join(home, "users.txt"), join(home, "pgbouncer.ini")];
  writeFileSync(users, `"rookery" "${PASSWORD}"\n`);
  const lines = `[databases]
game = host=${server.host} port=${PORT}
[pgbouncer]
listen_addr = ${host}
listen_port = ${PORT}
unix_socket_dir =
; With SCRAM it derives a key for each login, and nodes that all reconnect at once would wait for its CPU.
auth_type = md5
auth_file = ${users}
pool_mode = transaction
; By default it would leave a promoted standby alone for 15 s.
server_login_retry = 1
`;
  writeFileSync(config, lines);
  site.serve("pgbouncer", "pgbouncer", config);
  await until("PgBouncer answers", () => psql(storeUrl({ host }), "-c", "select 1"));
  return { host };
}
