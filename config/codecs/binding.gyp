{
  "targets": [
    { "target_name": "crc32c", "sources": ["crc32c.c"] },
    { "target_name": "xxhash32", "sources": ["xxhash32.c"] }
  ]
}
