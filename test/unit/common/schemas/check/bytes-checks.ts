import { ByteWalk } from '../../../../../src/common/schemas/check/byte-walk.ts';
import { CompiledSchemas, schemaTexts } from '../../../../../src/common/schemas/check/compiled-schemas.ts';

/** A function that gives the misfit of bytes, or `undefined`. The bytes lie between others, as in a batch. */
export function checkerOf(schemaType: string, ...texts: string[]) {
  const sources = texts.map((text, index) => ({ name: `file-${index}`, text }));
  const { check } = new CompiledSchemas().get(schemaTexts(schemaType, sources));
  return (bytes: Buffer, path?: Buffer): string | undefined => {
    const walk = new ByteWalk(Buffer.concat([Buffer.alloc(3, 0xff), bytes, Buffer.alloc(16)]));
    walk.end = 3 + bytes.length;
    walk.stepsMax = 100_000;
    return check.fits(walk, 3, path) ? undefined : `value${walk.field} ${walk.problem}`;
  };
}
