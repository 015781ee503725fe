// As a host, a WebSocket echo server with compression. Its default export is the client.
import { WebSocket, WebSocketServer } from "ws";

if (process.argv[2] === "serve")
  new WebSocketServer({ port: 80, perMessageDeflate: true }).on("connection", (socket) =>
    socket.on("error", () => {}).on("message", (data) => socket.send(data)),
  );

export default async function client(sim) {
  let echoes = 0;
  for (; sim.faulty; await sim.sleep(100))
    await new Promise((resolve, reject) => {
      const socket = new WebSocket("ws://a");
      let sent;
      const send = () => {
        sent = String(Math.random()).repeat(1 + Math.random() * 500);
        if (sim.faulty) socket.send(sent);
        else socket.close();
      };
      socket.on("open", send).on("close", resolve);
      socket.on("error", () => {});
      socket.on("message", (data) => {
        if (String(data) !== sent) reject(new Error("the echo differs"));
        echoes += 1;
        setTimeout(send, 50);
      });
    });
  return { acknowledged: echoes, lost: [] };
}
