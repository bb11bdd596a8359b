/* lz4, zstd, the checksums and the check of stored batches behind Node-API. src/common/base/addon.ts describes each function. */
#define ZSTD_STATIC_LINKING_ONLY
#include "batch-check.h"
#include "lz4-decoder.h"
#include <lz4.h>
#include <lz4hc.h>
#include <node_api.h>
#include <stdlib.h>
#include <string.h>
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

#ifdef HAS_BATCH_CHECK
#define SEARCH_NUMBERS 8

/* One call of checkBatches. It shares nothing with the calling thread, which may end first. */
typedef struct {
  napi_async_work work;
  napi_deferred promise;
  /* Keeps the target from being collected. */
  napi_ref target;
  Powers powers;
  Search search;
  Run run;
  EpochStart epochs[];
} Check;

static void run_check(napi_env env, void *data) {
  (void)env;
  Check *check = data;
  check->run = check_batches(check->powers, &check->search);
}

static void free_check(napi_env env, Check *check) {
  if (check->target != NULL) NAPI(delete_reference)(env, check->target);
  if (check->work != NULL) NAPI(delete_async_work)(env, check->work);
  free(check);
}

static void end_check(napi_env env, napi_status status, void *data) {
  (void)status;
  Check *check = data;
  int64_t numbers[sizeof(Run) / sizeof(int64_t)];
  memcpy(numbers, &check->run, sizeof numbers);
  napi_value result = NULL;
  NAPI(create_array_with_length)(env, sizeof numbers / sizeof *numbers, &result);
  for (uint32_t n = 0; n < sizeof numbers / sizeof *numbers; n++) NAPI(set_element)(env, result, n, number(env, numbers[n]));
  NAPI(resolve_deferred)(env, check->promise, result);
  free_check(env, check);
}

static bool read_number(napi_env env, napi_value list, uint32_t index, int64_t *value) {
  napi_value element;
  return NAPI(get_element)(env, list, index, &element) == napi_ok && NAPI(get_value_int64)(env, element, value) == napi_ok;
}

/* Fills the search of `check`, which has room for `epoch_count` epochs. Returns false for wrong arguments. */
static bool read_search(napi_env env, napi_value list, napi_value target, size_t epoch_count, Check *check) {
  Search *search = &check->search;
  int64_t *fields[SEARCH_NUMBERS] = {&search->file,         &search->position,   &search->length,    &search->expected,
                                     &search->start_offset, &search->max_offset, &search->max_bytes, &search->min_one_batch};
  uint32_t at = 0;
  for (; at < SEARCH_NUMBERS; at++)
    if (!read_number(env, list, at, fields[at])) return false;
  for (EpochStart *entry = check->epochs; entry < check->epochs + epoch_count; entry++, at += 2)
    if (!read_number(env, list, at, &entry->start_offset) || !read_number(env, list, at + 1, &entry->epoch)) return false;
  search->epochs = check->epochs;
  search->epoch_count = epoch_count;
  if (search->position < 0 || search->length < 0 || search->length > INT64_MAX - search->position) return false;
  Bytes bytes;
  bool is_buffer = false;
  if (NAPI(is_buffer)(env, target, &is_buffer) != napi_ok || !is_buffer) return false;
  if (NAPI(get_buffer_info)(env, target, &bytes.data, &bytes.size) != napi_ok) return false;
  if (bytes.size == 0) return true;
  search->target = bytes.data;
  return bytes.size >= (size_t)search->length && NAPI(create_reference)(env, target, 1, &check->target) == napi_ok;
}

static napi_value call_check_batches(napi_env env, napi_callback_info info) {
  napi_value values[2], name, promise;
  size_t count = 2;
  void *state = NULL;
  uint32_t length = 0;
  if (NAPI(get_cb_info)(env, info, &count, values, NULL, &state) != napi_ok ||
      NAPI(get_array_length)(env, values[0], &length) != napi_ok || length < SEARCH_NUMBERS) {
    NAPI(throw_type_error)(env, NULL, "the addon was called without a search");
    return NULL;
  }
  size_t epoch_count = (length - SEARCH_NUMBERS) / 2;
  Check *check = calloc(1, sizeof *check + epoch_count * sizeof(EpochStart));
  if (check == NULL) return fail(env, "out of memory");
  memcpy(check->powers, ((State *)state)->powers, sizeof(Powers));
  check->run.stop = UNDECIDED;
  if (read_search(env, values[0], values[1], epoch_count, check) &&
      NAPI(create_string_latin1)(env, "checkBatches", NAPI_AUTO_LENGTH, &name) == napi_ok &&
      NAPI(create_async_work)(env, NULL, name, run_check, end_check, check, &check->work) == napi_ok &&
      NAPI(create_promise)(env, &check->promise, &promise) == napi_ok && NAPI(queue_async_work)(env, check->work) == napi_ok)
    return promise;
  free_check(env, check);
  return fail(env, "the addon was called with a wrong search or target");
}
#endif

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
  const napi_property_descriptor with_crc[] = {
      {.utf8name = "crc32c", .method = call_crc32c, .data = state},
#ifdef HAS_BATCH_CHECK
      {.utf8name = "checkBatches", .method = call_check_batches, .data = state},
#endif
  };
  const napi_property_descriptor functions[] = {
      {.utf8name = "xxhash32", .method = call_xxhash32, .data = state},
      {.utf8name = "lz4Compress", .method = lz4_compress, .data = state},
      {.utf8name = "lz4Decompress", .method = lz4_decompress, .data = state},
      {.utf8name = "zstdCompress", .method = zstd_compress, .data = state},
      {.utf8name = "zstdDecompress", .method = zstd_decompress, .data = state},
      {.utf8name = "zstdStream", .method = zstd_stream, .data = state},
  };
  NAPI(define_properties)(env, exports, sizeof functions / sizeof *functions, functions);
  if (prepare_crc32c(state->powers)) NAPI(define_properties)(env, exports, sizeof with_crc / sizeof *with_crc, with_crc);
  return exports;
}
