import { readFileSync, writeFileSync } from 'node:fs';

/** Turns the bootstrap servers in a node's file into fixed voters, with the ids 1, 2 and so on. */
export function useStaticQuorum(path: string): void {
  const voters = (_: string, servers: string): string =>
    `controller.quorum.voters=${servers.split(',').map((server, index) => `${index + 1}@${server}`)}`;
  writeFileSync(
    path,
    readFileSync(path, 'utf8').replace(/controller\.quorum\.bootstrap\.servers=(.*)/, voters),
  );
}
