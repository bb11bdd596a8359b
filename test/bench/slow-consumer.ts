import { connect, type Socket } from 'node:net';

const READ_BUFFER = Buffer.allocUnsafeSlow(64 * 1024);
const READ_EVERY_MS = 64;
const SIZE_BYTES = 4;

/** Repeats a Fetch request, and reads its answers at about 1 MB a second, as over a slow network. */
export class SlowConsumer {
  /** The most that was read of one answer. */
  largestAnswerBytes = 0;
  hasLostConnection = false;
  private readonly socket: Socket;
  private readonly timer: NodeJS.Timeout;

  constructor(port: number, request: Buffer) {
    const size = Buffer.alloc(SIZE_BYTES);
    let answerBytes = 0;
    const callback = (bytes: number): boolean => {
      if (answerBytes < SIZE_BYTES) READ_BUFFER.copy(size, answerBytes, 0, bytes);
      answerBytes += bytes;
      this.largestAnswerBytes = Math.max(this.largestAnswerBytes, answerBytes);
      if (answerBytes === SIZE_BYTES + size.readUInt32BE()) {
        answerBytes = 0;
        this.socket.write(request);
      }
      // This pauses the socket.
      return false;
    };
    this.socket = connect({ port, host: '127.0.0.1', onread: { buffer: READ_BUFFER, callback } });
    this.socket.on('error', () => {});
    this.socket.on('close', () => {
      this.hasLostConnection = true;
    });
    this.socket.write(request);
    this.timer = setInterval(() => this.socket.resume(), READ_EVERY_MS);
  }

  close(): void {
    clearInterval(this.timer);
    this.socket.destroy();
  }
}
