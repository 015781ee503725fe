// An Express application whose only route answers with the result of `work`.
import express from "express";
export const serve = (work) =>
  express()
    .get("/", async (_request, response) => response.send(String(await work())))
    .listen(3000);
