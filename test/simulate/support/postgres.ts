import * as path from "node:path";
import { findPostgres } from "#simulate/databases/postgres-installation";
import { postgres } from "#simulate/simulate";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { inProject } from "./project.ts";

export const schema = "create table t (id int primary key, n int); insert into t values (1, 0), (2, 0);";
export const program = (name: string): string => path.join(projectRoot, "test/simulate/postgres", name);

export function needsPostgres(): void {
  before(function () {
    if (!process.env.QUORUMLOG_POSTGRES_BIN && findPostgres() === undefined)
      skipLoudly(this, "no PostgreSQL is installed");
  });
}

/** Like `inProject`, with a host `db` that has the table `t`. */
export function withPostgres(files = {}) {
  needsPostgres();
  const project = inProject(files);
  const defaults = { hosts: { db: postgres({ schema }) }, regressions: false };
  return {
    run: (options: object) => project.run({ ...defaults, ...options }),
    failing: (options: object) => project.failing({ ...defaults, ...options }),
  };
}
