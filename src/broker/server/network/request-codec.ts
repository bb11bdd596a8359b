import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { readInt16BE, readInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { ByteReader, MalformedError, UNLIMITED_WEIGHT } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import { ENTRY_WEIGHT, TooManyEntriesError } from '../../../common/protocol/codec-support.ts';
import { RequestHeader } from '../../../common/protocol/records/data.ts';
import { StampedRequestHeader } from '../../../common/protocol/request-stamp.ts';
import { inVersions } from '../../../common/protocol/schema.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import type { Handler } from './served-api.ts';

/** A request that cannot be answered. Its connection must be closed. */
export class UnanswerableRequestError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UnanswerableRequestError';
  }
}

export interface DecodedRequest {
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** The encoded `RequestStamp` of a node's request; null for other requests. */
  readonly stamp: Buffer | null;
  readonly body: unknown;
  /** The entries in all lists of `body`. An entry in a list of numbers counts as a fraction. */
  readonly entries: number;
  /** The request has too many entries, and `body` has only its first ones. */
  readonly isCut?: true;
}

/** The first 8 bytes are the same in every request header: API key, version, correlation id. */
const FIXED_HEADER_BYTES = 8;
const NO_TAGGED_FIELDS = 0;
/** The number of entries that are decoded from an oversized request, so that the refusal can name them. */
const CUT_ENTRIES = 1000;
const SMALL_CHUNK_BYTES = 4096;

/** Returns the API key of a request. Throws {@link UnanswerableRequestError} if its header is incomplete. */
export function apiKeyOf(frame: Buffer): number {
  if (frame.length < FIXED_HEADER_BYTES) {
    throw new UnanswerableRequestError(`a request of ${frame.length} bytes has no header`);
  }
  return readInt16BE(frame, 0);
}

/** Returns the API version of a request. {@link apiKeyOf} has checked the length of its header. */
export function apiVersionOf(frame: Buffer): number {
  return readInt16BE(frame, 2);
}

export function correlationIdOf(frame: Buffer): number {
  return readInt32BE(frame, 4);
}

/** Whether the handler serves the version of the request. */
export function isServedVersion(handler: Handler<never>, apiVersion: number): boolean {
  return apiVersion >= handler.minVersion && apiVersion <= handler.maxVersion;
}

/**
 * Decodes header and body of a request whose version is served. Bytes that follow the body are ignored, as in Apache
 * Kafka: librdkafka's Metadata request for all topics ends with up to three of them. Throws
 * {@link UnanswerableRequestError} for bytes that do not match their definition. The result may refer to the memory of
 * `frame`. A request whose lists have more than `entriesMax` entries in all is cut.
 */
export function decodeRequest(handler: Handler<never>, frame: Buffer, entriesMax?: number): DecodedRequest {
  const apiVersion = apiVersionOf(frame);
  try {
    const reader = new ByteReader(frame);
    const { correlationId, clientId, stamp } = codecOf(
      StampedRequestHeader,
      requestHeaderVersion(handler, apiVersion),
    ).decode(reader);
    const codec = codecOf(handler.request, apiVersion);
    const bodyStart = reader.position;
    try {
      if (entriesMax !== undefined) reader.weightLeft = Math.min(entriesMax * ENTRY_WEIGHT, UNLIMITED_WEIGHT);
      const { weightLeft } = reader;
      const body = codec.decode(reader);
      const entries = (weightLeft - reader.weightLeft) / ENTRY_WEIGHT;
      return { apiVersion, correlationId, clientId, stamp, body, entries };
    } catch (error) {
      if (!(error instanceof TooManyEntriesError) || entriesMax === undefined) throw error;
      reader.position = bodyStart;
      reader.weightLeft = CUT_ENTRIES * ENTRY_WEIGHT;
      const body = codec.decodeStart(reader);
      return { apiVersion, correlationId, clientId, stamp, body, entries: CUT_ENTRIES, isCut: true };
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw new UnanswerableRequestError(`malformed ${handler.name} version ${apiVersion}: ${error.message}`);
  }
}

/** Encodes header and body without a length prefix, as {@link decodeRequest} reads them. */
export function encodeRequest(
  handler: Handler<never>,
  { apiVersion, correlationId, clientId }: Omit<DecodedRequest, 'stamp' | 'body' | 'entries'>,
  body: unknown,
): Buffer {
  const { request, apiKey } = handler;
  const writer = new ByteWriter();
  codecOf(RequestHeader, requestHeaderVersion(handler, apiVersion)).encode(writer, {
    requestApiKey: apiKey,
    requestApiVersion: apiVersion,
    correlationId,
    clientId,
  });
  codecOf(request, apiVersion).encode(writer, body as never);
  return writer.concat();
}

/** Responses follow each other in this writer's memory: an allocation for each would cost more than its encoding. */
const responseWriter = new ByteWriter(16 * 1024);

/**
 * Length, header and body; large byte strings stay chunks of their own. The other chunks share memory with other
 * responses. That memory is never overwritten, but a chunk that is kept for long keeps all of it alive.
 */
export function encodeResponse(
  handler: Handler<never>,
  apiVersion: number,
  correlationId: number,
  answer: unknown,
): Buffer[] {
  return writeResponse(handler, apiVersion, correlationId, answer).takeChunks();
}

/** As {@link encodeResponse}, for an answer whose records may be ranges of files. */
export function encodeResponseWithFiles(
  handler: Handler<never>,
  apiVersion: number,
  correlationId: number,
  answer: unknown,
): (Buffer | FileRange)[] {
  return writeResponse(handler, apiVersion, correlationId, answer).takeWithGaps<FileRange>();
}

function writeResponse(
  handler: Handler<never>,
  apiVersion: number,
  correlationId: number,
  answer: unknown,
): ByteWriter {
  const writer = responseWriter;
  try {
    writer.int32(0);
    writer.int32(correlationId);
    if (responseHeaderVersion(handler, apiVersion) === 1) writer.uvarint(NO_TAGGED_FIELDS);
    codecOf(handler.response, apiVersion).encodeAnswer(writer, answer as never);
  } catch (error) {
    writer.clear();
    throw error;
  }
  writer.patchInt32(0, writer.size - 4);
  return writer;
}

/** Returns a chunk of {@link encodeResponse}, or a copy of it if it is small, so that it keeps little memory alive. */
export function withOwnMemory(chunk: Buffer | FileRange): Buffer | FileRange {
  if (!Buffer.isBuffer(chunk)) return chunk;
  const isOfPool = chunk.length < Buffer.poolSize / 2 && chunk.buffer.byteLength === Buffer.poolSize;
  return chunk.length < SMALL_CHUNK_BYTES || isOfPool ? ownCopy(chunk) : chunk;
}

/**
 * Decodes a response without its length, as another node encoded it. Bytes that follow the body are ignored. Throws
 * `MalformedError`.
 */
export function decodeResponse(
  handler: Handler<never>,
  apiVersion: number,
  correlationId: number,
  bytes: Buffer,
): unknown {
  const reader = new ByteReader(bytes);
  const answered = reader.int32();
  if (answered !== correlationId) {
    throw new MalformedError(`the response is to request ${answered}, not to ${correlationId}`);
  }
  if (responseHeaderVersion(handler, apiVersion) === 1) skipTaggedFields(reader);
  return codecOf(handler.response, apiVersion).decode(reader);
}

function requestHeaderVersion(handler: Handler<never>, apiVersion: number): number {
  return inVersions(handler.request.flexible, apiVersion) ? 2 : 1;
}

/** ApiVersions answers keep the old header: the client does not know yet which versions the broker supports. */
function responseHeaderVersion(handler: Handler<never>, apiVersion: number): number {
  if (handler.apiKey === ApiKeys.API_VERSIONS) return 0;
  return inVersions(handler.response.flexible, apiVersion) ? 1 : 0;
}

function skipTaggedFields(reader: ByteReader): void {
  for (let count = reader.uvarint(); count > 0; count--) {
    reader.uvarint();
    reader.skip(reader.uvarint());
  }
}
