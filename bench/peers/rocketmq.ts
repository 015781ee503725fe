import * as path from "node:path";
import { requests } from "#core/broker/protocol/codes";
import { writeConfig } from "#harness/config-file";
import { freePort, freePortRange, freePorts } from "#harness/free-ports";
import { isListening } from "#harness/processes";
import { registeredBrokers } from "#harness/servers/broker-group";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { JavaProcesses } from "./java-processes.ts";

export const benchTopic = "BenchTopic";

/** Creates the topic once all brokers are registered. @returns whether the name server has its route. */
async function createTopic(client: RemotingClient, nameServer: string): Promise<boolean> {
  const brokers = await registeredBrokers(client, nameServer);
  const leader = brokers.get(0);
  if (leader === undefined || brokers.size < 3) return false;
  // The defaults of `mqadmin updateTopic`, which cannot be used here because it exits with 0 when it fails.
  await client.send(leader, requests.createTopic, {
    topic: benchTopic,
    defaultTopic: "TBW102",
    readQueueNums: "8",
    writeQueueNums: "8",
    perm: "6",
    topicFilterType: "SINGLE_TAG",
    order: "false",
  });
  const { code } = await client.send(nameServer, requests.getRouteOfTopic, { topic: benchTopic });
  return code === 0;
}

/** Apache RocketMQ: its servers in DLedger mode. */
export class ApacheRocketMq {
  readonly java: JavaProcesses;
  private readonly directory: string;

  private constructor(java: JavaProcesses, directory: string) {
    this.java = java;
    this.directory = directory;
  }

  /** @param directory for data and logs. */
  static async open(directory: string): Promise<ApacheRocketMq> {
    const options = ["-XX:+UseSerialGC", `-Duser.home=${directory}`, `-Drocketmq.home.dir=${directory}`];
    return new ApacheRocketMq(
      await JavaProcesses.open("bench/peers/rocketmq", directory, options),
      directory,
    );
  }

  /** Starts a name server and three brokers, and creates the topic. @returns the leader's address. */
  async startServers(): Promise<string> {
    const client = new RemotingClient();
    try {
      const nameServer = await this.startNameServer();
      await this.startBrokers(nameServer);
      await this.java.waitFor("three brokers and the topic", () => createTopic(client, nameServer));
      return (await registeredBrokers(client, nameServer)).get(0) ?? "";
    } catch (error) {
      await this.stopServers();
      throw error;
    } finally {
      await client.close();
    }
  }

  private async startNameServer(): Promise<string> {
    const port = await freePort();
    const config = writeConfig(path.join(this.directory, "namesrv.conf"), {
      listenPort: port,
      bindAddress: "127.0.0.1",
    });
    this.java.startServer("namesrv", [
      "-Xmx256m",
      "org.apache.rocketmq.namesrv.NamesrvStartup",
      "-c",
      config,
    ]);
    await this.java.waitFor("the name server", () => isListening(port));
    return `127.0.0.1:${port}`;
  }

  private async startBrokers(nameServer: string): Promise<void> {
    const peers = (await freePorts(3)).map((port, n) => `n${n}-127.0.0.1:${port}`);
    for (const n of peers.keys()) {
      const store = path.join(this.directory, `apache-n${n}`);
      const config = writeConfig(`${store}.conf`, {
        brokerClusterName: "RaftCluster",
        brokerName: "RaftNode00",
        brokerIP1: "127.0.0.1",
        bindAddress: "127.0.0.1",
        // A broker also listens on listenPort - 2, and reserves listenPort + 1.
        listenPort: (await freePortRange(4)) + 2,
        namesrvAddr: nameServer,
        storePathRootDir: store,
        storePathCommitLog: path.join(store, "commitlog"),
        enableDLegerCommitLog: true,
        dLegerGroup: "RaftNode00",
        dLegerPeers: peers.join(";"),
        dLegerSelfId: `n${n}`,
        enableBatchPush: true,
        // It would otherwise refuse sends that have waited for 200 ms.
        brokerFastFailureEnable: false,
        sendMessageThreadPoolNums: 16,
        mappedFileSizeCommitLog: 128 * 1_048_576,
      });
      const memory = ["-Xmx768m", "-XX:MaxDirectMemorySize=1g"];
      this.java.startServer(`broker-n${n}`, [
        ...memory,
        "org.apache.rocketmq.broker.BrokerStartup",
        "-c",
        config,
      ]);
    }
  }

  stopServers(): Promise<void> {
    return this.java.stop();
  }
}
