/** `dynamesh restore`: merges a backup into the cluster of a running peer. */
import { open, stat } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { appNames } from '../../platforms/nodejs/app/layout.ts'
import { dataFolder, localAccess } from '../access/open-access.ts'
import { appSummaryText } from '../app-backup/summary.ts'
import { usageError } from '../invocation/arguments.ts'
import type { Command, Invocation } from '../invocation/command.ts'
import { commonFlags, localFlags } from '../invocation/shared-flags.ts'
import { exitCode } from '../outcome/exit-code.ts'
import { checkBackup, summaryText } from '../report/backup-summary.ts'
import { bytesText } from '../report/bytes-text.ts'
import { printableJson } from '../../support/escape.ts'
import { namedPath } from '../terminal/named-file.ts'
import type { Terminal } from '../terminal/terminal.ts'

const gzipStart = Uint8Array.of(0x1f, 0x8b)

export const restoreCommand: Command = {
  name: 'restore',
  summary: 'Merge a backup into a running cluster, or unpack that of an app.',
  description: [
    'The file may be compressed with gzip. All of it is checked first. Then each copy goes to its owners. Later writes and deletes stay, and a second restore changes nothing.',
    'To rebuild a lost server, run `dynamesh start` on an empty folder and restore into it. It is a new peer with a new replica; evict the old one.',
    'A backup that is about a day old, by default, is refused without --stale. With --stale restore it brings back values that were deleted more than a day ago.',
    'The backup of an app is unpacked into the empty folder of --data, while the app does not run. Its next start takes the data in, whatever their age.'
  ],
  arguments: [{ name: 'FILE', required: true }],
  flags: {
    stale: {
      kind: 'text',
      value: 'WHAT',
      help: 'For an old backup: "restore" takes all of it, "skip" only its undelivered writes.'
    },
    check: { kind: 'switch', help: 'Only check the file; needs no peer.' },
    ...localFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh restore shop.backup --check', 'is the file intact?'],
    ['dynamesh restore shop.backup --stale restore', 'all of it, whatever its age'],
    ['dynamesh restore my-app.tar.gz --data data', 'a whole app, into an empty folder']
  ],
  run: async (invocation, terminal) => {
    const name = invocation.argument('FILE') ?? ''
    if (name === '-')
      throw usageError(
        'restore reads a backup twice, first to check it, so it takes a file and not standard input.'
      )
    const file = namedPath(terminal, name)
    const [stale, isJson] = [invocation.text('stale'), invocation.switch('json')]
    if (stale !== undefined && stale !== 'restore' && stale !== 'skip')
      throw usageError('--stale must be "restore" or "skip".')
    if (await isOfApp(file)) return restoreApp(file, invocation, terminal)
    let [bytes, bytesDone] = [0, 0]
    const checking = read(file, length => (bytes += length))
    const summary = await checkBackup(checking, terminal, 'checking')
    if (invocation.switch('check')) {
      await terminal.print(
        isJson ? printableJson({ file, ...summary }) : summaryText('intact', file, summary)
      )
      return exitCode.ok
    }
    const access = await localAccess(invocation, terminal)
    const chunks = read(file, length =>
      terminal.redraw(`restoring: ${bytesText((bytesDone += length))} of ${bytesText(bytes)}`)
    )
    const merged = await access
      .import(chunks, stale)
      .catch(inFlags)
      .finally(() => terminal.redraw(''))
    const result = { ...summary, ...merged }
    if (result.skipped > 0 && !isJson)
      terminal.note(`stale copies left out: ${result.skipped}; --stale restore takes them too`)
    await terminal.print(
      isJson ? printableJson({ file, ...result }) : summaryText('restored', file, result)
    )
    return exitCode.ok
  }
}

/** An archive begins with the name of its first file. A pipe cannot be looked at and then read. */
async function isOfApp(file: string): Promise<boolean> {
  try {
    if (!(await stat(file)).isFile()) return false
    for await (const start of read(file, () => {}))
      return Buffer.from(start).indexOf(`${appNames.label}\0`) === 0
  } catch {
    // The check of a peer's backup says what is wrong with the file.
  }
  return false
}

async function restoreApp(
  file: string,
  invocation: Invocation,
  terminal: Terminal
): Promise<number> {
  const { checkApp, mustBeEmpty, unpackApp } = await import('../app-backup/unpack.ts')
  const isCheck = invocation.switch('check')
  if (!isCheck && !invocation.has('data'))
    throw usageError("This is the backup of an app. Name the app's empty folder with --data.")
  const folder = dataFolder(invocation, terminal)
  if (!isCheck) await mustBeEmpty(folder)
  const summary = await checkApp(file, terminal)
  if (!isCheck) await unpackApp(file, folder, terminal)
  if (invocation.switch('json')) await terminal.print(printableJson({ file, ...summary }))
  else {
    await terminal.print(appSummaryText(isCheck ? 'intact' : 'restored', file, summary))
    if (!isCheck) terminal.note(`now start the app on ${folder}`)
  }
  return exitCode.ok
}

async function* read(file: string, tell: (bytes: number) => void): AsyncGenerator<Uint8Array> {
  await using handle = await open(file, 'r')
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(gzipStart.length))
  const start = buffer.subarray(0, bytesRead)
  const stream = handle.createReadStream({ autoClose: false })
  stream.unshift(start)
  // A failure of the pipeline reaches the loop below, which reads its last stream.
  const chunks = start.equals(gzipStart)
    ? pipeline(stream, createGunzip(), () => undefined)
    : stream
  for await (const chunk of chunks as AsyncIterable<Uint8Array>) {
    tell(chunk.length)
    yield chunk
  }
}

function inFlags(error: unknown): never {
  if (!isStoreError(error) || error.code !== 'ERR_BACKUP_STALE') throw error
  throw new StoreError(error.code, error.message.replaceAll(/stale: '(\w+)'/g, '--stale $1'), {
    details: error.details
  })
}
