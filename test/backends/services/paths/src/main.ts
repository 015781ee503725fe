import express from "express";
import { answer } from "@/lib/answer";

express()
  .get("/", (_request, response) => response.send(answer))
  .listen(3000);
