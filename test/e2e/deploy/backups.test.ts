import { expect } from "chai";
import { loadAll } from "js-yaml";
import { backupProgram } from "#cli/backup/backup";
import { textOf } from "./files.ts";

function optionsOf(args: readonly string[]) {
  const program = backupProgram();
  expect(program.parseOptions([...args])).to.deep.equal({ operands: [], unknown: [] });
  return program.opts();
}

const exceptions = ["allowStale", "allowIncomplete", "allowRemoved", "excludeNamespace", "keep", "keepFor"];

describe("e2e: the scheduled backups in deploy", () => {
  it("has a systemd unit that requires a current source, and records the date", () => {
    const [, command] = /^ExecStart=.* quorumlog backup (.*)$/m.exec(
      textOf("systemd/quorumlog-backup@.service"),
    );
    const options = optionsOf(command.replace("$BACKUP_SOURCE", "--data here").split(" "));
    expect(options).to.have.property("metricsFile");
    expect(options).not.to.have.any.keys(exceptions);
  });

  it("has CronJobs that mount the directory of a server of the other manifests", () => {
    const manifests = ["log", "streams", "brokers"].flatMap((name) =>
      loadAll(textOf(`kubernetes/${name}.yaml`)),
    );
    const jobs = loadAll(textOf("kubernetes/backups.yaml")).filter(({ kind }) => kind === "CronJob");
    expect(jobs).to.have.length(4);
    for (const { spec } of jobs) {
      const { containers, volumes } = spec.jobTemplate.spec.template.spec;
      const options = optionsOf(containers[0].args);
      const { data, namespace } = options;
      expect(options).not.to.have.any.keys(exceptions);
      const claim = volumes.find(({ name }) => name === "data")?.persistentVolumeClaim.claimName;
      const owner = manifests.find(
        ({ kind, metadata }) => kind === "StatefulSet" && `data-${metadata.name}-0` === claim,
      );
      expect(JSON.stringify(data ? owner : manifests)).to.contain(data ?? namespace[0]);
    }
  });
});
