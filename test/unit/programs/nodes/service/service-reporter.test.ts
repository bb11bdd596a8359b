import { expect, test } from 'vitest';
import type { NodeStatus } from '../../../../../src/broker/server/wiring/node-status.ts';
import { notification, ServiceReporter } from '../../../../../src/programs/nodes/service/service-reporter.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const EXTENSION = 'EXTEND_TIMEOUT_USEC=90000000';

class Service {
  status: NodeStatus;
  isDown = false;
  readonly errors: Error[] = [];
  readonly reporter: ServiceReporter;
  private readonly runtime = new ManualRuntime();
  private readonly messages: string[] = [];

  constructor(status: NodeStatus) {
    this.status = status;
    this.reporter = new ServiceReporter(
      this.runtime,
      async (...message) => {
        if (this.isDown) throw new Error('down');
        this.messages.push(notification(...message).join(' '));
      },
      () => this.status,
      error => this.errors.push(error),
    );
  }

  /** Returns the messages since the last call. */
  async after(seconds: number): Promise<string[]> {
    for (let left = seconds; left > 0; left--) await this.runtime.pass(1_000);
    return this.messages.splice(0);
  }
}

test('a start extends its timeout for as long as it takes, and shows its progress', async () => {
  const service = new Service({ phase: 'starting', text: '1 log' });
  await service.after(700);
  expect(await service.after(10)).toContain(`STATUS=1 log ${EXTENSION}`);
  service.status = { phase: 'starting', text: '2 logs' };
  expect(await service.after(2)).toEqual([`STATUS=2 logs ${EXTENSION}`]);
});

test('a node that is up says so once, and then reports only changes', async () => {
  const service = new Service({ phase: 'up', text: 'serving' });
  expect(await service.after(100)).toEqual(['READY=1 STATUS=serving']);
  service.status = { phase: 'up', text: 'no quorum' };
  expect(await service.after(100)).toEqual(['READY=1 STATUS=no quorum']);
  await service.reporter.end('stopped');
  service.status = { phase: 'stopping', text: 'late' };
  expect(await service.after(100)).toEqual(['STATUS=stopped']);
});

test('a stop extends its timeout until it is stuck', async () => {
  const service = new Service({ phase: 'stopping', text: 'logs' });
  expect((await service.after(590)).at(-1)).toBe(`STOPPING=1 STATUS=logs ${EXTENSION}`);
  expect((await service.after(30)).at(-1)).toBe('STOPPING=1 STATUS=logs');
});

test('a message that fails is sent again, and is logged once', async () => {
  const service = new Service({ phase: 'starting', text: 'starting' });
  await service.after(1);
  service.isDown = true;
  service.status = { phase: 'up', text: 'serving' };
  await service.after(30);
  service.isDown = false;
  expect(await service.after(2)).toEqual(['READY=1 STATUS=serving']);
  expect(service.errors).toHaveLength(1);
});

test('a status cannot add a line to its message, or make it too long', () => {
  const lines = notification({ phase: 'ended', text: `a\nREADY=1${'€'.repeat(5_000)}` }, false).join('\n');
  expect(lines).not.toContain('\n');
  expect(Buffer.byteLength(lines)).toBeLessThan(4_000);
});
