/** The whole life of a sandbox's first process: runs `work` with the arguments of `Sandbox.run`, and returns its result. */
export async function serveSandbox(work: (args: string[]) => Promise<unknown>): Promise<void> {
  // Process 1 shows that this is a sandbox. Anywhere else the work would change the machine's network and mounts.
  if (process.pid !== 1) throw new Error('this program runs only in the namespaces that sandbox.ts makes');
  // The test holds standard input open. If the test is killed, the sandbox ends too.
  process.stdin.on('end', () => process.exit(1)).resume();
  const result = await work(process.argv.slice(2));
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
}
