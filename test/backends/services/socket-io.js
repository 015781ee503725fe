import { Server } from "socket.io";

const io = new Server(3000);
io.on("connection", (socket) => socket.on("ask", (reply) => reply(`ok ${socket.conn.transport.name}`)));
