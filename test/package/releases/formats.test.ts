/**
 * Today's code writes what the newest release wrote, or else gives the format a higher number. Otherwise that release would take the new
 * data for its own, and misread it. A format with a higher number is free until the next release is added.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { decodeMember, encodeMember } from '../../../src/core/members/member-record.ts'
import * as library from '../../../src/entry/nodejs.ts'
import type { Peer, StorageRow } from '../../../src/entry/nodejs.ts'
import { decodeNumber, decodeRow, formatKey, prefixes } from '../../../src/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/protocol/machine/row-encoding.ts'
import { rowsOnDisk } from '../../setup/disk-rows.ts'
import { readText } from '../../setup/project.ts'
import { newestRelease } from '../../setup/releases/fixtures.ts'
import { collectionOf } from '../../setup/releases/stored-data.ts'
import { expectSameFormat } from './format-numbers.ts'
import type { Files } from './programs.ts'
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

const release = newestRelease()
const { options, context } = release.expected
let scratch: string
let old: Stored
let now: Stored

const numberIn = (text: Buffer): number => Number(/^dynamesh \D+(\d+)\n/.exec(text.toString('latin1', 0, 100))?.[1])
const isOfKind = (prefix: Uint8Array, { key }: StorageRow): boolean => key[0] === prefix[0]
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/**
 * The stored text of each entry, without the ids and times that differ from run to run. The note on the latest attempts is left out too:
 * the release keeps it without reading it, as `test/unit/store/data-types/released-pages.test.ts` shows.
 */
async function entriesOf(peer: Peer): Promise<Stored['entries']> {
  const entries: Record<string, readonly string[]> = {}
  for (const stored of writtenOnce)
    for (const id of Object.keys(stored.entries)) {
      const { texts } = await peer.get([collectionOf({ library, peer }, stored).list, id], { r: 1 })
      entries[`${stored.name} ${id}`] = texts.map((text = '') =>
        text
          .replace(/,\["@",.*(?=]]]$)/, '')
          .replaceAll(/"([\da-f]{16}|[\w-]{6}\.[\w-]{12})"/g, 'ID')
          .replaceAll(/(?<=,)(\d{13}|0)(?=,")/g, 'TIME')
      )
    }
  return entries
}

/** The folder is looked at before today's code opens it, which may change it. */
async function storedIn(folder: string): Promise<Pick<Stored, 'folderNumber' | 'files' | 'rows' | 'entries'>> {
  const [folderNumber, files] = [numberIn(readFileSync(join(folder, 'FORMAT'))), readdirSync(folder)]
  const rows = await rowsOnDisk(library.filesystemStorage(folder))
  const peer = await library.createPeer({ ...options, storage: folder, listen: [] })
  const entries = await entriesOf(peer)
  await peer.stop()
  return { folderNumber, files, rows, entries }
}

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'dynamesh-releases-'))
  old = {
    ...(await storedIn(join(release.unpack('folders.tar.gz', scratch), 'a'))),
    backupNumber: numberIn(release.bytes('backup.gz')),
    contextNumber: Buffer.from(context.token, 'base64url').readUInt8(),
    schema: Object.entries(release.json<Files>('declarations.json.gz')).find(([path]) => path.endsWith('.proto'))?.[1] ?? ''
  }
  const peer = await library.createPeer({ ...options, storage: join(scratch, 'today'), listen: [] })
  for (const stored of writtenOnce) await fill(peer, stored, { w: 1 })
  await peer.put('large', null, new Uint8Array(100_000), { expiresAt: Date.UTC(2200, 0, 1) })
  const written = await peer.put('deleted', null, 'gone')
  await peer.delete('deleted', written.context)
  const chunks: Uint8Array[] = []
  for await (const chunk of peer.export()) chunks.push(chunk)
  await peer.stop()
  now = {
    ...(await storedIn(join(scratch, 'today'))),
    backupNumber: numberIn(Buffer.concat(chunks)),
    contextNumber: Buffer.from(written.context).readUInt8(),
    schema: readText('src/protocol/wire/wire.proto')
  }
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** The numbers and types of the fields of a message, and of the messages inside it. Their names are not stored. */
function fieldsOf(schema: string, message: string): readonly string[] {
  const below = (type: protobuf.Type, path: string): readonly string[] =>
    type.fieldsArray.flatMap(field => {
      const [inner, place] = [field.resolve().resolvedType, `${path}.${field.id}${field.repeated ? '[]' : ''}`]
      return inner instanceof protobuf.Type ? below(inner, place) : [`${place} ${field.type}`]
    })
  return below(protobuf.parse(schema).root.lookupType(message), message)
}

test.each([
  ['a folder', 'folderNumber', ['Record', 'Member', 'Revocation']],
  ['a backup', 'backupNumber', ['KeyCopy']],
  ['a context', 'contextNumber', ['Seen']]
] as const)('the messages that are stored in %s have the same fields', (_where, number, messages) => {
  const fields = ({ schema }: Stored): readonly string[] => messages.flatMap(message => fieldsOf(schema, message))
  expectSameFormat({ number: old[number], content: fields(old) }, { number: now[number], content: fields(now) })
})

function expectSameFolder(oldContent: unknown, content: unknown): void {
  expectSameFormat({ number: old.folderNumber, content: oldContent }, { number: now.folderNumber, content })
}

test('a folder has the same files', () => {
  expectSameFolder(old.files, now.files)
})

// A release leaves rows of an unknown kind alone, so these need a new format but no new label.
test('a folder has no new kind of row', () => {
  const formatOf = ({ rows }: Stored): number => {
    const row = rows.find(({ key }) => hexOf(key) === hexOf(formatKey))
    return row === undefined ? 2 : decodeNumber(row.value)
  }
  const kindsOf = (rows: readonly StorageRow[]): readonly string[] => [...new Set(rows.map(({ key }) => String.fromCharCode(key[0] ?? 0)))]
  expectSameFormat(
    { number: formatOf(old), content: kindsOf(old.rows) },
    { number: formatOf(now), content: kindsOf([...old.rows, ...now.rows]) }
  )
})

test('the rows of the release come out byte for byte when they are read and written again', () => {
  const [records = [], members = []] = [prefixes.row, prefixes.member].map(kind => old.rows.filter(row => isOfKind(kind, row)))
  expect([records.length, members.length]).not.toContain(0)
  expectSameFolder(
    [...records, ...members].map(({ value }) => hexOf(value)),
    [...records.map(({ value }) => encodeRow(decodeRow(value))), ...members.map(({ value }) => encodeMember(decodeMember(value)))].map(
      hexOf
    )
  )
})

// A value that equals its default is stored without a time, so that it loses against every edit. The release reads that as the earliest time.
test('the data types store the same values in the same way', () => {
  expect(Object.values(old.entries)).not.toContainEqual([])
  expectSameFolder(old.entries, now.entries)
})
