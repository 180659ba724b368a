// The test case for sql.js, with an SQL function written in JavaScript and an error that the script catches.

import { npmInstall } from "../tools.mjs";

export default [
  {
    name: "sql-js",
    prepare: (dir) => npmInstall(dir, "sql.js@1.17.0"),
    library: `
      import initSqlJs from "sql.js";
      const SQL = await initSqlJs();
      export function begin(check) {
        const db = new SQL.Database();
        db.run("create table words (word text)");
        db.create_function("weigh", (word) => (check(), word.length));
        db.create_function("refuse", () => { throw "caught"; });
        return (number) => {
          db.run("insert into words values (?)", ["größe " + number]);
          try {
            db.exec("select refuse()");
          } catch (error) {
            return [db.exec("select count(*), max(word), sum(weigh(word)) from words")[0].values, error.message];
          }
        };
      }`,
  },
];
