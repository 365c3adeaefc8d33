/** Decoders of what applications and operators pass in, and of stored values. */
import assert from 'node:assert/strict'
import { decodeFrame, encodeFrame } from '../../../src/platforms/nodejs/control/frame.ts'
import { startCommand } from '../../../src/cli/commands/start.ts'
import { parseInvocation } from '../../../src/cli/shell/invocation/arguments.ts'
import { allCommands } from '../../../src/cli/program.ts'
import { stripComments } from 'jsonc-parser'
import { configValues } from '../../../src/cli/start/config-file.ts'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8, Reader } from '../../../src/dynamo/core/bytes/codec.ts'
import { tokenIn } from '../../../src/store/support/lines.ts'
import { crc32 } from '../../../src/dynamo/core/bytes/crc32.ts'
import { contextSeal, openContext } from '../../../src/dynamo/core/versions/context-token.ts'
import { sealContext } from '../../../src/dynamo/core/versions/context-seal.ts'
import { writeSeen } from '../../../src/dynamo/core/versions/record-codec.ts'
import { readSeen } from '../../../src/dynamo/core/versions/seen-reading.ts'
import { seenOf } from '../../../src/dynamo/core/versions/record.ts'
import { parseTicketText, ticketText } from '../../../src/store/engine/access/ticket-text.ts'
import { keyringOf, open, seal } from '../../../src/store/peer/collections/encrypted.ts'
import { decodeStore, encodeStore } from '../../../src/store/crdt/dot-store.ts'
import { json } from '../../../src/store/peer/collections/json-codec.ts'
import { written, type Target } from './fuzz.ts'
import { clientTicket, fixedRandom, key, records, replicaTicket } from './samples.ts'

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
const secret = fixedRandom.bytes(32)
const contexts = contextSeal('shop', secret)
const tokens = records.map(record => sealContext(contexts, key, seenOf(record)))
const keyring = keyringOf([{ id: '2026', key: secret }])
const commands = await allCommands()
const codec = json()

/** Writes the line again in one spelling: `--flag=value`, and the arguments after `--`. */
function commandLine(bytes: Uint8Array): Uint8Array | undefined {
  const [name, ...words] = textOf(bytes).split(' ')
  const command = commands.find(each => each.name === name)
  if (command === undefined) return undefined
  const invocation = parseInvocation(command, words)
  const flags = Object.entries(command.flags).flatMap(([flag, { kind }]) => {
    if (kind === 'switch') return invocation.switch(flag) ? [`--${flag}`] : []
    const values =
      kind === 'list'
        ? invocation.list(flag)
        : [kind === 'text' ? invocation.text(flag) : invocation.number(flag)]
    return values.flatMap(value =>
      value === undefined ? [] : [`--${flag}=${value}${kind === 'duration' ? 'ms' : ''}`]
    )
  })
  return encodeUtf8(
    [
      name,
      ...flags,
      '--',
      ...command.arguments.flatMap(argument => invocation.argument(argument.name) ?? [])
    ].join(' ')
  )
}

const lines = commands.flatMap(command =>
  Object.entries(command.flags).map(([name, flag]) => {
    const value =
      flag.kind === 'switch' ? '' : ` ${flag.kind === 'integer' ? (flag.min ?? 1) : '5s'}`
    return `${command.name} --${name}${value}${name === 'help' ? '' : ' -h'} word`
  })
)

export const targets: readonly Target[] = [
  {
    name: 'context: text',
    form: 'sealed',
    seeds: tokens.map(token => encodeUtf8(toBase64Url(token))),
    read: bytes => sealContext(contexts, key, openContext(contexts, key, textOf(bytes)))
  },
  {
    name: 'context: with a correct checksum',
    form: 'sealed',
    seeds: tokens.map(token => token.subarray(0, -4)),
    read: bytes =>
      sealContext(
        contexts,
        key,
        openContext(contexts, key, Buffer.concat([bytes, written(out => out.uint32(crc32(bytes)))]))
      )
  },
  {
    name: 'context: content',
    seeds: records.map(record => written(out => writeSeen(out, seenOf(record)))),
    read: bytes => written(out => writeSeen(out, readSeen(new Reader(bytes))))
  },
  {
    name: 'ticket: text',
    form: 'stable',
    seeds: [
      ticketText({ ticket: clientTicket, contextKey: undefined }),
      ticketText({ ticket: replicaTicket, contextKey: secret })
    ].map(encodeUtf8),
    read: bytes => {
      const text = ticketText(parseTicketText(textOf(bytes)))
      assert.equal(text, tokenIn(textOf(bytes)))
      return encodeUtf8(text)
    }
  },
  {
    name: 'value: encrypted',
    form: 'sealed',
    seeds: [seal(keyring[0], ['shop'], key, secret)],
    read: bytes => open(keyring, ['shop'], bytes)
  },
  {
    name: 'value: JSON',
    form: 'stable',
    seeds: [encodeUtf8('{"a":[1,2.5,null,{"__proto__":{"b":true}}],"c":"é"}')],
    read: bytes => codec.encode(codec.decode(bytes))
  },
  {
    name: 'value: data type',
    form: 'stable',
    seeds: [
      encodeUtf8(
        '[1,[["a",2],["b",1]],[[["a",1,5,"true"]],[["title",[[["a",2,6,"\\"milk\\""],["b",1,7,"3"]],[]]]]]]'
      )
    ],
    read: bytes => encodeStore(decodeStore(bytes))
  },
  {
    name: 'cli: command line',
    form: 'stable',
    seeds: [...lines, ...lines.map(() => 'put cart --value milk --w 2')].map(encodeUtf8),
    read: commandLine
  },
  {
    name: 'cli: configuration file',
    form: 'stable',
    seeds: [
      '{\n "cluster": "sh\\u006fp", "wsPort": 8080,\n "weight": 4 }',
      '{"join": [\n"a",\n"b",\n"c",\n"d"]}'
    ].map(encodeUtf8),
    read: bytes => {
      const values = configValues('dynamesh.json', textOf(bytes), startCommand.flags)
      // Whatever is accepted is JSON without its comments and last commas, and means the same
      // there.
      const parsed = JSON.parse(
        stripComments(textOf(bytes)).replace(/("(?:[^"\\]|\\.)*")|,(?=\s*[\]}])/g, '$1')
      ) as object
      assert.equal(JSON.stringify([...values.values()]), JSON.stringify(Object.values(parsed)))
      return encodeUtf8(JSON.stringify(parsed))
    }
  },
  {
    name: 'cli: control frame',
    form: 'stable',
    seeds: [encodeFrame({ key: 'YQ', w: 2 }, key)],
    read: bytes => {
      const frame = decodeFrame(bytes)
      return encodeFrame(frame.head, frame.bytes)
    }
  }
]
