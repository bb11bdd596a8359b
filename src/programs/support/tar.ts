import { gzipSync } from 'node:zlib';

const BLOCK_BYTES = 512;

/** Packs text files into a `.tar.gz` in POSIX's ustar format. A name is ASCII, and has at most 100 characters. */
export function tarGzip(files: Iterable<readonly [name: string, text: string]>, wallMs: number): Buffer {
  const blocks = [...files].flatMap(([name, text]) => {
    const content = Buffer.from(text);
    return [
      headerOf(name, content.length, wallMs),
      content,
      Buffer.alloc(-content.length & (BLOCK_BYTES - 1)),
    ];
  });
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]));
}

function headerOf(name: string, size: number, wallMs: number): Buffer {
  const header = Buffer.alloc(BLOCK_BYTES);
  const writeOctal = (value: number, position: number, digits: number): void =>
    void header.write(value.toString(8).padStart(digits, '0'), position);
  header.write(name, 0, 100);
  writeOctal(0o600, 100, 7);
  // The owner and the group.
  writeOctal(0, 108, 7);
  writeOctal(0, 116, 7);
  writeOctal(size, 124, 11);
  writeOctal(Math.floor(wallMs / 1000), 136, 11);
  // The type is that of a regular file.
  header.write('0', 156);
  header.write('ustar\u000000', 257);
  // The checksum counts its own field as blanks.
  header.fill(' ', 148, 156);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  writeOctal(checksum, 148, 7);
  return header;
}
