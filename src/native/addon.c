/* lz4, zstd and the checksums behind Node-API. src/common/base/addon.ts describes each function. */
#define ZSTD_STATIC_LINKING_ONLY
#include "checksums.h"
#include "lz4-decoder.h"
#include <lz4.h>
#include <lz4hc.h>
#include <node_api.h>
#include <stdlib.h>
#include <zstd.h>

#ifdef _WIN32
#include <windows.h>
/* An import table would name node.exe, but the running program may have another name. */
#define NAPI(name)                                                                                                     \
  ({                                                                                                                   \
    static _Atomic(FARPROC) address;                                                                                   \
    if (address == NULL) address = GetProcAddress(GetModuleHandleW(NULL), "napi_" #name);                              \
    (__typeof__(&napi_##name))(FARPROC)address;                                                                        \
  })
#else
#define NAPI(name) napi_##name
#endif

/* Higher levels get a new context for each call: their tables take tens to hundreds of megabytes. */
#define REUSED_CONTEXT_LEVEL_MAX 6
#define ZSTD_HEADER_BYTES_MIN 6

/* Each thread that loads the addon has its own state. The contexts are created at their first use. */
typedef struct {
  Powers powers;
  bool has_avx2;
  ZSTD_CCtx *compressor;
  ZSTD_DCtx *decompressor, *streamer;
} State;

typedef struct {
  void *data;
  size_t size;
} Bytes;

typedef struct {
  State *state;
  Bytes input, output;
  int64_t numbers[3];
} Call;

/* Reads one or two buffers, and then up to three numbers. Throws and returns false for other arguments. */
static bool read_call(napi_env env, napi_callback_info info, size_t buffers, size_t numbers, Call *call) {
  napi_value values[5];
  size_t count = buffers + numbers;
  void *state = NULL;
  bool is_valid = NAPI(get_cb_info)(env, info, &count, values, NULL, &state) == napi_ok;
  call->state = state;
  for (size_t n = 0; is_valid && n < buffers; n++) {
    Bytes *bytes = n == 0 ? &call->input : &call->output;
    /* Some versions of Node abort if get_buffer_info is given another type. */
    is_valid = NAPI(is_buffer)(env, values[n], &is_valid) == napi_ok && is_valid &&
               NAPI(get_buffer_info)(env, values[n], &bytes->data, &bytes->size) == napi_ok;
    /* An empty buffer may have no address, which the libraries do not expect. */
    if (is_valid && bytes->size == 0) bytes->data = bytes;
  }
  for (size_t n = 0; is_valid && n < numbers; n++)
    is_valid = NAPI(get_value_int64)(env, values[buffers + n], &call->numbers[n]) == napi_ok;
  if (!is_valid) NAPI(throw_type_error)(env, NULL, "the addon was called with arguments of the wrong type");
  return is_valid;
}

/* The part of `bytes` that lies between `start` and `end` (exclusive). */
static Bytes range_of(Bytes bytes, int64_t start, int64_t end) {
  if (start < 0) start = 0;
  if (end > (int64_t)bytes.size) end = (int64_t)bytes.size;
  return start < end ? (Bytes){(char *)bytes.data + start, (size_t)(end - start)} : (Bytes){bytes.data, 0};
}

static napi_value number(napi_env env, int64_t value) {
  napi_value result = NULL;
  NAPI(create_int64)(env, value, &result);
  return result;
}

static napi_value fail(napi_env env, const char *message) {
  NAPI(throw_error)(env, NULL, message);
  return NULL;
}

static napi_value call_crc32c(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 1, 3, &call)) return NULL;
  Bytes bytes = range_of(call.input, call.numbers[0], call.numbers[1]);
  return number(env, crc32c(call.state->powers, (uint32_t)call.numbers[2], bytes.data, bytes.size));
}

static napi_value call_xxhash32(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 1, 0, &call)) return NULL;
  return number(env, xxhash32(call.state->has_avx2, call.input.data, call.input.size));
}

/* lz4 counts bytes in an int, and does not check for negative sizes. */
static int lz4_size(Bytes bytes) { return bytes.size > INT32_MAX ? INT32_MAX : (int)bytes.size; }

static napi_value lz4_compress(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 2, 1, &call)) return NULL;
  Bytes in = call.input, out = call.output;
  int level = (int)call.numbers[0];
  if (level == 0) return number(env, LZ4_compress_default(in.data, out.data, lz4_size(in), lz4_size(out)));
  return number(env, LZ4_compress_HC(in.data, out.data, lz4_size(in), lz4_size(out), level));
}

static napi_value lz4_decompress(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 2, 2, &call)) return NULL;
  Bytes in = call.input, out = range_of(call.output, call.numbers[0], call.numbers[1]);
  return number(env, decode_lz4(in.data, in.size, out.data, out.size));
}

static napi_value zstd_result(napi_env env, size_t size) {
  return ZSTD_isError(size) ? fail(env, ZSTD_getErrorName(size)) : number(env, (int64_t)size);
}

static napi_value zstd_compress(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 2, 1, &call)) return NULL;
  Bytes in = call.input, out = call.output;
  int level = (int)call.numbers[0];
  if (level > REUSED_CONTEXT_LEVEL_MAX)
    return zstd_result(env, ZSTD_compress(out.data, out.size, in.data, in.size, level));
  State *state = call.state;
  if (!state->compressor && !(state->compressor = ZSTD_createCCtx())) return fail(env, "out of memory");
  return zstd_result(env, ZSTD_compressCCtx(state->compressor, out.data, out.size, in.data, in.size, level));
}

static napi_value zstd_decompress(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 2, 0, &call)) return NULL;
  Bytes in = call.input, out = call.output;
  State *state = call.state;
  if (!state->decompressor && !(state->decompressor = ZSTD_createDCtx())) return fail(env, "out of memory");
  return zstd_result(env, ZSTD_decompressDCtx(state->decompressor, out.data, out.size, in.data, in.size));
}

static napi_value zstd_stream(napi_env env, napi_callback_info info) {
  Call call;
  if (!read_call(env, info, 2, 0, &call)) return NULL;
  State *state = call.state;
  if (!state->streamer && !(state->streamer = ZSTD_createDCtx())) return fail(env, "out of memory");
  ZSTD_DCtx_reset(state->streamer, ZSTD_reset_session_only);
  /* The stream writes straight into the caller's memory, and keeps no window of its own. */
  ZSTD_DCtx_setParameter(state->streamer, ZSTD_d_stableOutBuffer, 1);
  ZSTD_outBuffer out = {call.output.data, call.output.size, 0};
  /* Given the whole frame at once, zstd would not go block by block. */
  ZSTD_inBuffer in = {call.input.data, range_of(call.input, 0, ZSTD_HEADER_BYTES_MIN).size, 0};
  size_t missing = ZSTD_decompressStream(state->streamer, &out, &in);
  in.size = call.input.size;
  if (!ZSTD_isError(missing)) missing = ZSTD_decompressStream(state->streamer, &out, &in);
  return number(env, missing == 0 && in.pos == in.size ? (int64_t)out.pos : -1);
}

static void free_state(napi_env env, void *data, void *hint) {
  (void)env, (void)hint;
  State *state = data;
  ZSTD_freeCCtx(state->compressor);
  ZSTD_freeDCtx(state->decompressor);
  ZSTD_freeDCtx(state->streamer);
  free(state);
}

NAPI_MODULE_INIT() {
  State *state = calloc(1, sizeof *state);
  if (state == NULL) return fail(env, "out of memory");
  NAPI(set_instance_data)(env, state, free_state, NULL);
  state->has_avx2 = has_avx2();
  const napi_property_descriptor crc = {.utf8name = "crc32c", .method = call_crc32c, .data = state};
  const napi_property_descriptor functions[] = {
      {.utf8name = "xxhash32", .method = call_xxhash32, .data = state},
      {.utf8name = "lz4Compress", .method = lz4_compress, .data = state},
      {.utf8name = "lz4Decompress", .method = lz4_decompress, .data = state},
      {.utf8name = "zstdCompress", .method = zstd_compress, .data = state},
      {.utf8name = "zstdDecompress", .method = zstd_decompress, .data = state},
      {.utf8name = "zstdStream", .method = zstd_stream, .data = state},
  };
  NAPI(define_properties)(env, exports, sizeof functions / sizeof *functions, functions);
  if (prepare_crc32c(state->powers)) NAPI(define_properties)(env, exports, 1, &crc);
  return exports;
}
