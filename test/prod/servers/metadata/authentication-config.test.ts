import * as path from "node:path";
import { expect } from "chai";
import { readLogin } from "#prod/platform/tls/jaas";
import { ConfigBench, refusal } from "../../support/config-bench.ts";

const jaas = `// Shared by the server and its tools
Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required /* two users */
    user_kafka="a;b//c"
    user_bookie-1='q\\'uote';
};
# Java has no such comments, but properties files do.
Client { org.apache.kafka.common.security.plain.PlainLoginModule required username=kafka password="a;b//c"; };
`;

describe("the metadata server's authentication settings", () => {
  let bench: ConfigBench;
  let file: string;
  before(() => {
    bench = new ConfigBench();
    file = path.join(bench.root, "jaas.conf");
  });
  after(() => bench.dispose());
  const load = (text: string, ...lines: string[]) => {
    bench.write(file, text);
    return bench.load("metadata", `java.security.auth.login.config=${file}`, ...lines).authentication;
  };

  it("read users and logins from a JAAS file, however an editor saved it", () => {
    for (const text of [jaas, `\ufeff${jaas.replaceAll("\n", "\r\n")}`, jaas.replaceAll("\n", "\r")]) {
      expect(Object.fromEntries(load(text).passwords)).to.deep.equal({
        kafka: "a;b//c",
        "bookie-1": "q'uote",
      });
      expect(readLogin(file)).to.deep.equal({ user: "kafka", password: "a;b//c" });
    }
  });

  it("honour the section name, superusers and required schemes", () => {
    const lines = [
      "sasl.serverconfig=Zk",
      "superUser.2=kafka",
      "enforce.auth.enabled=true",
      "enforce.auth.schemes=SASL",
    ];
    const { schemes, superUsers, required } = load(jaas.replace("Server", "Zk"), ...lines);
    expect({ schemes, required }).to.deep.equal({ schemes: ["sasl"], required: ["sasl"] });
    expect(superUsers.map(({ id }) => id)).to.deep.equal(["kafka"]);
  });

  it("refuse Kerberos by name, and other faults without quoting a password", () => {
    const faults = {
      "Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true; };": "Kerberos",
      'Server { M required user_a="hunter2 };': "line 1 has an unclosed quote",
      'Server {\nM required user_a="x" hunter2; };': 'expected "=" in line 2',
      'Server { M required user_a=""; };': "empty password",
      'Other { M required user_a="hunter2"; };': "no section Server",
      "Server { M required; };": "no users",
    };
    for (const [text, why] of Object.entries(faults))
      expect(refusal(() => load(text)))
        .to.contain(why)
        .and.not.to.contain("hunter2");
  });
});
