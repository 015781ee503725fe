import { expect } from "chai";
import { freePorts } from "#harness/free-ports";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { addressList, brokers, nameServer, peerList } from "#harness/servers/roles";
import { startAll } from "#harness/servers/server";

/** Two name servers, the group `broker-a` with three members, and `broker-b` with one. Create it in a `describe`. */
export class TwoBrokerGroups {
  processes: Processes;
  nameServers = "";
  /** The replication addresses of `broker-a`. */
  peers = "";

  constructor() {
    before(() => {
      this.processes = Processes.temporary("broker-groups");
    });
    after(() => this.processes?.dispose());
  }

  async start(keys: readonly string[] = []): Promise<void> {
    const { processes } = this;
    const nameServers = addressList([await nameServer(processes), await nameServer(processes)], ";");
    const ports = { "broker-a": await freePorts(3), "broker-b": await freePorts(1) };
    for (const [name, peerPorts] of Object.entries(ports))
      await brokers(processes, { nameServers, peerPorts }, { settings: [`brokerName=${name}`, ...keys] });
    // Java resolves localhost to its IPv4 address.
    for (const { environment } of processes.servers)
      environment.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --dns-result-order=ipv4first`;
    Object.assign(this, { nameServers, peers: peerList(ports["broker-a"]) });
    await startAll(processes.servers);
    await this.leaders();
  }

  admin(command: string): Promise<string> {
    return this.processes.run("mq", "mqadmin", ...command.split(" "), "-n", this.nameServers);
  }

  /** Waits for the addresses of both leaders. */
  leaders(): Promise<string[]> {
    const find = async (): Promise<string[]> => {
      const rows = [...(await this.admin("clusterList")).matchAll(/broker-[ab] +0 +(\S+)/g)].sort();
      expect(rows).to.have.length(2);
      return rows.map(([, address]) => address);
    };
    return retry("waiting for both leaders", find);
  }

  /** With four queues in each group. */
  async createTopics(names: string, type = "NORMAL"): Promise<void> {
    for (const name of names.split(" "))
      await this.admin(`updateTopic -c DefaultCluster -t ${name} -r 4 -w 4 -a +message.type=${type}`);
  }
}
