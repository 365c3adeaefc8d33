/**
 * Today's code writes what each release from 0.10.0 on wrote, or else gives the format a higher
 * number. Otherwise, after a rollback, that release would take the new data for its own, and misread
 * it. A format with a higher number is free until the next release is added.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { decodeMember, encodeMember } from '../../../src/dynamo/core/members/member-record.ts'
import * as library from '../../../src/entry/nodejs.ts'
import type { Peer, StorageRow } from '../../../src/entry/nodejs.ts'
import {
  changeOf,
  changeRow,
  headCodec,
  headsPrefix,
  unbrokenCodec,
  unbrokenKey
} from '../../../src/dynamo/protocol/feed/log-rows.ts'
import { formatKey } from '../../../src/dynamo/protocol/machine/meta-rows.ts'
import {
  decodeNumber,
  decodeRow,
  prefixes
} from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { gravesIn } from '../../../src/dynamo/protocol/replica/grave-rows.ts'
import { rowOfGrave } from '../../../src/dynamo/protocol/replica/grave-keys.ts'
import { decodeCached } from '../../../src/store/sync/local/cache-rows.ts'
import { encodeCached } from '../../../src/store/sync/local/cache-row-writing.ts'
import { decodeEntry, encodeEntry } from '../../../src/store/sync/outbox/entry-row.ts'
import { rowsOnDisk } from '../../setup/storage/disk-rows.ts'
import { newFolder } from '../../setup/folders.ts'
import { readText } from '../../setup/project.ts'
import {
  rollbackReleases,
  newestRelease,
  type ClusterOptions,
  type Release
} from '../../setup/releases/fixtures.ts'
import { collectionOf } from '../../setup/releases/stored-data.ts'
import { expectSameFormat } from './format-numbers.ts'
import { fill, writtenOnce } from './samples.ts'

/** What one version has stored. */
interface Stored {
  readonly folderNumber: number
  readonly backupNumber: number
  readonly contextNumber: number
  readonly files: readonly string[]
  readonly rows: readonly StorageRow[]
  readonly entries: Readonly<Record<string, readonly string[]>>
  readonly schema: string
}

const scratch = newFolder('releases')
let now: Stored

const numberIn = (text: Buffer): number =>
  Number(/^dynamesh \D+(\d+)\n/.exec(text.toString('latin1', 0, 100))?.[1])
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const startsWith = (key: Uint8Array, prefix: Uint8Array): boolean =>
  prefix.every((byte, at) => key[at] === byte)
const kindsOf = (keys: readonly Uint8Array[]): readonly string[] => [
  ...new Set(keys.map(key => String.fromCharCode(key[0] ?? 0)))
]
const rowsIn = (folder: string): Promise<readonly StorageRow[]> =>
  rowsOnDisk(library.filesystemStorage(folder))

function formatOf({ rows }: Stored): number {
  const row = rows.find(({ key }) => hexOf(key) === hexOf(formatKey))
  return decodeNumber(row?.value ?? expect.unreachable('the folder has no format number'))
}

/**
 * The stored text of each entry, without the ids and times that differ from run to run. The dot of a
 * register's value is left out too: 0.10.0 takes a stamp for any other actor, and reads the same
 * value, as `conflicts-beside-old-pages.test.ts` shows with its code.
 */
async function entriesOf(peer: Peer): Promise<Stored['entries']> {
  const entries: Record<string, readonly string[]> = {}
  for (const stored of writtenOnce)
    for (const id of Object.keys(stored.entries)) {
      const { texts } = await peer.get([collectionOf({ library, peer }, stored).list, id], { r: 1 })
      entries[`${stored.name} ${id}`] = texts.map((text = '') =>
        text
          .replaceAll(/"([\da-f]{16}|[\w-]{6}\.[\w-]{12})\\?"/g, 'ID')
          .replaceAll(/(?<=,)\d{13}(?=,")/g, 'TIME')
          .replaceAll(/(?<=\["=",\[\[\[)(ID|"[^"]*"),\d/g, 'DOT')
      )
    }
  return entries
}

/** The folder is looked at before today's code opens it, which may change it. */
async function storedIn(
  folder: string,
  options: ClusterOptions
): Promise<Pick<Stored, 'folderNumber' | 'files' | 'rows' | 'entries'>> {
  const [folderNumber, files] = [
    numberIn(readFileSync(join(folder, 'FORMAT'))),
    readdirSync(folder)
  ]
  const rows = await rowsIn(folder)
  const peer = await library.createPeer({ ...options, storage: folder, listen: [] })
  const entries = await entriesOf(peer)
  await peer.stop()
  return { folderNumber, files, rows, entries }
}

async function storedBy(release: Release): Promise<Stored> {
  const { options, context } = release.expected
  const copy = release.unpack('folders.tar.gz', scratch)
  // Only one of the servers has the hint. Only the team has graves, and a client in a folder.
  const team = release.unpack('team.tar.gz', scratch)
  const others = [join(copy, 'b'), join(team, 'hub'), join(team, 'client')]
  const stored = await storedIn(join(copy, 'a'), options)
  return {
    ...stored,
    rows: [...stored.rows, ...(await Promise.all(others.map(rowsIn))).flat()],
    backupNumber: numberIn(release.bytes('backup.gz')),
    contextNumber: Buffer.from(context.token, 'base64url').readUInt8(),
    schema: release.bytes('wire.proto').toString()
  }
}

beforeAll(async () => {
  const { options } = newestRelease().expected
  const peer = await library.createPeer({ ...options, storage: join(scratch, 'today'), listen: [] })
  for (const stored of writtenOnce) await fill(peer, stored, { w: 1 })
  await peer.put('large', null, new Uint8Array(100_000), { expiresAt: Date.UTC(2200, 0, 1) })
  const written = await peer.put('deleted', null, 'gone')
  await peer.delete('deleted', written.context)
  const chunks: Uint8Array[] = []
  for await (const chunk of peer.export()) chunks.push(chunk)
  await peer.stop()
  now = {
    ...(await storedIn(join(scratch, 'today'), options)),
    backupNumber: numberIn(Buffer.concat(chunks)),
    contextNumber: Buffer.from(written.context).readUInt8(),
    schema: readText('src/dynamo/protocol/wire/wire.proto')
  }
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/**
 * The numbers and types of the fields of a message, and of the messages inside it. Their names are
 * not stored.
 */
function fieldsOf(schema: string, message: string): readonly string[] {
  const below = (type: protobuf.Type, path: string): readonly string[] =>
    type.fieldsArray.flatMap(field => {
      const [inner, place] = [
        field.resolve().resolvedType,
        `${path}.${field.id}${field.repeated ? '[]' : ''}`
      ]
      return inner instanceof protobuf.Type ? below(inner, place) : [`${place} ${field.type}`]
    })
  return below(protobuf.parse(schema).root.lookupType(message), message)
}

function writtenAgain<Row>(
  row: Row | undefined,
  encode: (row: Row) => Uint8Array | undefined
): Uint8Array | undefined {
  return row === undefined ? undefined : encode(row)
}

function logRowAgain(row: StorageRow): Uint8Array | undefined {
  if (startsWith(row.key, unbrokenKey))
    return writtenAgain(unbrokenCodec.decode(row.value), age => unbrokenCodec.encode(age))
  if (startsWith(row.key, headsPrefix))
    return writtenAgain(headCodec.decode(row.value), head => headCodec.encode(head))
  const written = changeRow(new Uint8Array(0), changeOf(row))
  return written.type === 'put' ? written.value : undefined
}

/** How each kind of row is read and written again. */
const codecs: readonly (readonly [
  kind: keyof typeof prefixes,
  again: (row: StorageRow) => Uint8Array | undefined
])[] = [
  ['row', ({ value }) => encodeRow(decodeRow(value))],
  ['member', ({ value }) => encodeMember(decodeMember(value))],
  ['outbox', row => writtenAgain(decodeEntry(row), encodeEntry)],
  [
    'kept',
    ({ value }) =>
      writtenAgain(decodeCached(value), ({ usedMs, record }) => encodeCached(usedMs, record))
  ],
  ['grave', row => gravesIn([row]).map(rowOfGrave)[0]?.value],
  ['log', logRowAgain]
]

describe.each(rollbackReleases)('beside release $name', release => {
  let old: Stored

  beforeAll(async () => {
    old = await storedBy(release)
  })

  function expectSameFolder(oldContent: unknown, content: unknown): void {
    expectSameFormat(
      { number: old.folderNumber, content: oldContent },
      { number: now.folderNumber, content }
    )
  }

  test.each([
    ['a folder', 'folderNumber', ['Record', 'Member', 'Revocation', 'Grave', 'Cutoff']],
    ['a backup', 'backupNumber', ['KeyCopy', 'Revocation', 'Grave']],
    ['a context', 'contextNumber', ['Seen']]
  ] as const)(
    'the messages that are stored in %s have the same fields',
    (_where, number, messages) => {
      const fields = ({ schema }: Stored): readonly string[] =>
        messages.flatMap(message => fieldsOf(schema, message))
      expectSameFormat(
        { number: old[number], content: fields(old) },
        { number: now[number], content: fields(now) }
      )
    }
  )

  test('a folder has the same files', () => {
    expectSameFolder(old.files, now.files)
  })

  // A release leaves rows of an unknown kind alone, so these need a new format but no new label.
  test('a folder has no new kind of row', () => {
    // No fixture can have these two: today's code only deletes edits, and drafts end with a
    // migration.
    const { edit: _edit, draft: _draft, ...lasting } = prefixes
    const released = old.rows.map(({ key }) => key)
    expectSameFormat(
      { number: formatOf(old), content: kindsOf(released) },
      {
        number: formatOf(now),
        content: kindsOf([
          ...released,
          ...now.rows.map(({ key }) => key),
          ...Object.values(lasting)
        ])
      }
    )
  })

  test('the rows of the release come out byte for byte when they are read and written again', () => {
    for (const [kind, again] of codecs) {
      const rows = old.rows.filter(({ key }) => startsWith(key, prefixes[kind]))
      expect(rows, kind).not.toEqual([])
      expectSameFolder(
        { [kind]: rows.map(({ value }) => hexOf(value)) },
        { [kind]: rows.map(again).map(bytes => bytes && hexOf(bytes)) }
      )
    }
  })

  test('the data types store the same values in the same way', () => {
    expect(Object.values(old.entries)).not.toContainEqual([])
    expectSameFolder(old.entries, now.entries)
  })
})
