import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { expect, onTestFinished } from 'vitest';

/** Node has no Unix datagram sockets. */
const RECEIVER = `import json, socket, sys
receiver = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
receiver.bind(sys.argv[1].replace('@', '\\0', 1))
print('""', flush=True)
while True: print(json.dumps(receiver.recv(4096).decode()), flush=True)`;

/** Receives notifications as systemd does, until the test ends. Returns the list to which each datagram is added. */
export async function listenForNotifications(address: string): Promise<string[]> {
  const child = spawn('python3', ['-c', RECEIVER, address], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill());
  const messages: string[] = [];
  createInterface(child.stdout).on('line', line => messages.push(JSON.parse(line)));
  await expect.poll(() => messages.length).toBe(1);
  messages.pop();
  return messages;
}
