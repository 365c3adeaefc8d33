/** `dynamesh backup`: saves what a running peer holds to a file. */
import { randomUUID } from 'node:crypto'
import { open, rename, rm, type FileHandle } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { localAccess } from '../access/open-access.ts'
import type { Command } from '../invocation/command.ts'
import { commonFlags, localFlags } from '../invocation/shared-flags.ts'
import { exitCode } from '../outcome/exit-code.ts'
import { checkBackup, summaryText } from '../report/backup-summary.ts'
import { printableJson } from '../terminal/escape.ts'
import { reason } from '../terminal/named-file.ts'

export const backupCommand: Command = {
  name: 'backup',
  summary: 'Save what a running peer holds to a file.',
  description: [
    'The peer keeps serving. The file has its copies, deletes and undelivered writes, but no key pair and no secret. It is not encrypted, and only its owner may read it. An existing FILE is replaced only by a complete backup.',
    'A peer holds only its share of the keys. Where there are more members than owners of a key, back up every server.'
  ],
  arguments: [{ name: 'FILE', required: true }],
  flags: { ...localFlags, ...commonFlags },
  examples: [
    ['dynamesh backup shop.backup', 'the peer on ./dynamesh-data'],
    ['dynamesh backup shop.backup --data /var/lib/dynamesh', 'another one']
  ],
  run: async (invocation, terminal) => {
    const file = resolve(terminal.folder, invocation.argument('FILE') ?? '')
    const partial = `${file}.${randomUUID()}.partial`
    const access = await localAccess(invocation, terminal)
    const save = async (): ReturnType<typeof checkBackup> => {
      await using handle = await open(partial, 'wx', 0o600)
      const summary = await checkBackup(written(access.export(), handle, file), terminal, 'saving')
      await handle.sync()
      await handle.close()
      await rename(partial, file)
      return summary
    }
    const summary = await save().catch(async (error: unknown) => {
      await rm(partial).catch(() => undefined)
      return failed(file, error)
    })
    await terminal.print(invocation.switch('json') ? printableJson({ file, ...summary }) : summaryText('saved', file, summary))
    return exitCode.ok
  }
}

async function* written(chunks: AsyncIterable<Uint8Array>, handle: FileHandle, file: string): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    await handle.appendFile(chunk).catch((error: unknown) => failed(file, error))
    yield chunk
  }
}

function failed(file: string, error: unknown): never {
  throw isStoreError(error) ? error : new StoreError('ERR_IO', `${file} cannot be written: ${reason(error)}.`, { cause: error })
}
