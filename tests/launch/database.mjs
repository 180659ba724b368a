// Databases on the PostgreSQL server of ROOKERY_TEST_POSTGRES, through psql.

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export async function psql(url, ...words) {
  const { PATH, ROOKERY_POSTGRES_BIN: programs } = process.env;
  const program = programs ? join(programs, "psql") : "psql";
  const { username, password, hostname, port, pathname } = new URL(url);
  const env = { PATH, PGUSER: username, PGPASSWORD: password, PGHOST: hostname, PGPORT: port, PGDATABASE: pathname.slice(1) };
  const { stdout } = await promisify(execFile)(program, ["-XAqt", "-v", "ON_ERROR_STOP=1", ...words], { env, maxBuffer: 2 ** 28 });
  return stdout.trim();
}

export class Database {
  /** An empty database, or a copy of one to which nobody is connected. */
  static async create(template) {
    const database = new Database();
    database.server = process.env.ROOKERY_TEST_POSTGRES;
    database.name = `launch_${randomBytes(8).toString("hex")}`;
    database.url = database.server.replace(/[^/]*$/, database.name);
    // From version 15 on a copy goes through the write-ahead log, unless it is told otherwise.
    const isChoosy = Number(await psql(database.server, "-c", "show server_version_num")) >= 150_000;
    const copy = template ? `template ${template.name} ${isChoosy ? "strategy file_copy" : ""}` : "";
    await psql(database.server, "-c", `create database ${database.name} ${copy}`);
    return database;
  }

  fill(players) {
    return psql(this.url, "-v", `players=${players}`, "-f", fileURLToPath(new URL("fill.sql", import.meta.url)));
  }

  /** Runs queries in one snapshot, and returns the rows of each under its name. */
  async snapshot(queries) {
    const parts = Object.entries(queries).map(([name, query]) => `'${name}', (select coalesce(json_agg(q), '[]') from (${query}) as q)`);
    return JSON.parse(await psql(this.url, "-c", "set jit = off", "-c", `select json_build_object(${parts.join(", ")})`));
  }

  async count(rows) {
    return Number(await psql(this.url, "-c", `select count(*) from ${rows}`));
  }

  drop() {
    return psql(this.server, "-c", `drop database if exists ${this.name} with (force)`);
  }
}
