"""Google's protobuf and protoc as judges. The arguments are a command and a JSON file; the answer is JSON.

read      [name]          -> the text of each installed .proto file
compile   {name: text}    -> the descriptors that protoc makes, in base64
describe  {name: base64}  -> the meaning of each descriptor, as a descriptor pool understands it
layout    {name: text}    -> the messages of each file in the order of their indexes, and how each field is written
"""
import base64
import importlib
import json
import sys
import sysconfig
import tempfile
from pathlib import Path

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

PACKAGES = Path(sysconfig.get_paths()['purelib'])
INCLUDES = [PACKAGES / 'grpc_tools/_proto', PACKAGES]
UNORDERED = {'field', 'extension', 'value', 'oneof_decl', 'extension_range', 'reserved_range', 'reserved_name'}


def read(name):
    return next(folder / name for folder in INCLUDES if (folder / name).exists()).read_text()


def compile_files(files):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        out = Path(folder, 'out')
        includes = [f'-I{each}' for each in [folder, *INCLUDES]]
        if protoc.main(['protoc', *includes, '--retain_options', f'-o{out}', *files]) != 0:
            sys.exit('protoc refused the files')
        made = descriptor_pb2.FileDescriptorSet.FromString(out.read_bytes())
    return {file.name: base64.b64encode(file.SerializeToString()).decode() for file in made.file}


def describe(files):
    pool = descriptor_pool.DescriptorPool()
    added = set()

    def add(name):
        if name in added:
            return
        added.add(name)
        if name in files:
            data = base64.b64decode(files[name])
        else:
            data = importlib.import_module(name[:-6].replace('/', '.') + '_pb2').DESCRIPTOR.serialized_pb
        file = descriptor_pb2.FileDescriptorProto.FromString(data)
        file.name = name
        for each in file.dependency:
            add(each)
        pool.Add(file)

    for name in ['google/protobuf/descriptor.proto', *files]:
        add(name)
    # The class of this pool knows the custom options.
    file_class = message_factory.GetMessageClass(pool.FindMessageTypeByName('google.protobuf.FileDescriptorProto'))
    meanings = {}
    for name in files:
        file = file_class.FromString(pool.FindFileByName(name).serialized_pb)
        tree = json_format.MessageToDict(file, preserving_proto_field_name=True, descriptor_pool=pool)
        imports = tree.pop('dependency', [])
        tree['public_dependency'] = sorted(imports[index] for index in tree.get('public_dependency', []))
        meanings[name] = {**canonical(tree), 'dependency': sorted(imports)}
    return meanings


def canonical(node):
    """Removes what has no meaning: the order of fields, the names of map entries, and values that are defaults."""
    if isinstance(node, list):
        return [canonical(each) for each in node]
    if not isinstance(node, dict):
        return node
    entries = {each['name']: each for each in node.get('nested_type', []) if each.get('options', {}).get('map_entry')}
    for field in node.get('field', []):
        if 'oneof_index' in field:
            field['oneof_index'] = node['oneof_decl'][field['oneof_index']]['name']
        entry = entries.get(field.get('type_name', '').split('.')[-1])
        if entry:
            field['type_name'] = entry['field']
    if entries:
        node['nested_type'] = [each for each in node['nested_type'] if each['name'] not in entries]
    first, *rest = node.get('name', '').split('_')
    if node.get('json_name') == first + ''.join(word[:1].upper() + word[1:] for word in rest):
        del node['json_name']
    result = {}
    for key, value in node.items():
        if value in ({}, []) or (key.endswith('_streaming') and not value):
            continue
        value = value if key == 'options' else canonical(value)
        result[key] = sorted(value, key=lambda each: json.dumps(each, sort_keys=True)) if key in UNORDERED else value
    return result


def layout(message):
    fields = [[each.name, each.has_presence, each.is_required, each.is_packed, each.type == each.TYPE_GROUP,
               each.message_type and name_of(each.message_type)] for each in message.fields]
    return name_of(message) and [message.full_name, fields, [layout(each) for each in message.nested_types]]


def name_of(message):
    return '' if message.GetOptions().map_entry else message.full_name


def layouts(data):
    file = descriptor_pool.DescriptorPool().AddSerializedFile(base64.b64decode(data))
    return [layout(each) for each in file.message_types_by_name.values()]


command, request = sys.argv[1], json.loads(Path(sys.argv[2]).read_text())
if command == 'read':
    print(json.dumps({name: read(name) for name in request}))
elif command == 'layout':
    print(json.dumps({name: layouts(data) for name, data in compile_files(request).items()}))
else:
    print(json.dumps(compile_files(request) if command == 'compile' else describe(request)))
