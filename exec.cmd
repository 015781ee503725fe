@rem cmd.exe has no `exec`. `npm start` uses it so that, on other systems, npm signals the server and waits for it.
@%*
