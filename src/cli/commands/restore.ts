/** `dynamesh restore`: merges a backup into the cluster of a running peer. */
import { open } from 'node:fs/promises'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { localAccess } from '../access/open-access.ts'
import { usageError } from '../invocation/arguments.ts'
import type { Command } from '../invocation/command.ts'
import { commonFlags, localFlags } from '../invocation/shared-flags.ts'
import { exitCode } from '../outcome/exit-code.ts'
import { checkBackup, summaryText } from '../report/backup-summary.ts'
import { bytesText } from '../report/bytes-text.ts'
import { printableJson } from '../terminal/escape.ts'
import { namedPath } from '../terminal/named-file.ts'

const gzipStart = Uint8Array.of(0x1f, 0x8b)

export const restoreCommand: Command = {
  name: 'restore',
  summary: 'Merge a backup into the cluster of a running peer.',
  description: [
    'The file may be compressed with gzip. All of it is checked first. Then each copy goes to its owners. Later writes and deletes stay, and a second restore changes nothing.',
    'To rebuild a lost server, run `dynamesh start` on an empty folder and restore into it. It is a new peer with a new replica; evict the old one.',
    'A backup that is about a day old, by default, is refused without --stale. With --stale restore it brings back values that were deleted more than a day ago.'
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
    ['dynamesh restore shop.backup --stale restore', 'all of it, whatever its age']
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
