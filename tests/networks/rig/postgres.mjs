// Runs the PostgreSQL server of a test case, on all of the test site's addresses. It accepts any password, and offers TLS as
// `db.example.net`.

import { until } from "../../rig/waiting.mjs";
import { sh } from "./command.mjs";

export const DATABASE_HOST = "db.example.net";
const HOME = "/run/postgres";
export const DATABASE_CERTIFICATE = `${HOME}/server.pem`;
/** The command prefix that runs a program as an unprivileged user, since PostgreSQL refuses to run as root. */
const AS_SERVER = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

/**
 * Returns a command that writes a self-signed certificate to `PATH.pem`, and its key to `PATH.key`.
 * @param {string} path
 * @param {string} host
 */
export const certify = (path, host) =>
  `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=${host} -keyout ${path}.key -out ${path}.pem \
    -addext subjectAltName=DNS:${host} -addext basicConstraints=critical,CA:FALSE`;

/** @param {string} script */
const asServer = (script) => sh(`cd ${HOME}; export PGHOST=127.0.0.1 PGUSER=postgres\n${script}`, AS_SERVER);

/**
 * @param {string} folder
 * @param {number} port
 */
async function serve(folder, port) {
  await asServer(`postgres -D ${folder} -p ${port} < /dev/null > ${folder}.log 2>&1 &`);
  await until("PostgreSQL answers", () => asServer(`pg_isready -p ${port}`));
}

/** Starts PostgreSQL with an empty database `rookery`. */
export async function startPostgres() {
  const settings = { listen_addresses: "*", fsync: "off", shared_buffers: "16MB", dynamic_shared_memory_type: "mmap" };
  const files = { unix_socket_directories: "", ssl: "on", ssl_cert_file: DATABASE_CERTIFICATE, ssl_key_file: `${HOME}/server.key` };
  const lines = Object.entries({ ...settings, ...files }).map(([key, value]) => `${key} = '${value}'`);
  await sh(`install -d -o 65534 ${HOME}`);
  await asServer(`
    ${certify(`${HOME}/server`, DATABASE_HOST)}
    initdb -D data -U postgres -A trust -E UTF8 --locale=C --no-sync
    echo 'host all all all trust' >> data/pg_hba.conf
    echo "${lines.join("\n")}" >> data/postgresql.conf`);
  await serve("data", 5432);
  await asServer("createuser rookery && createdb --owner rookery rookery");
}

/**
 * Restores a dump of `rookery` into another database of the same server.
 * @param {string} name
 */
export const copyDatabase = (name) => asServer(`createdb --owner rookery ${name} && pg_dump rookery | psql -Xq -v ON_ERROR_STOP=1 ${name}`);

/**
 * Starts a second PostgreSQL server on `port` from a copy of the first one's files, like a restored disk snapshot.
 * @param {number} port
 */
export async function cloneServer(port) {
  await asServer("pg_basebackup -D clone --checkpoint=fast --no-sync");
  await serve("clone", port);
}
