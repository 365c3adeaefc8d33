/** `dynamesh backup`: saves what a running peer holds to a file. */
import { existsSync } from 'node:fs'
import { join, sep } from 'node:path'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { readLabel } from '../../platforms/nodejs/app-folder/layout.ts'
import { dataFolder, localAccess } from '../access/open-access.ts'
import { appSummaryText, type AppSummary } from '../recovery/app-backup/summary.ts'
import {
  acceptedParts,
  lackedPartitions,
  mustLackNothing,
  withoutFlags,
  type Lack
} from '../recovery/app-backup/lacks.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command } from '../shell/invocation/command.ts'
import { commonFlags, localFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { checkBackup, summaryText, type BackupSummary } from '../shell/report/backup-summary.ts'
import { printableJson } from '../../store/support/escape.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import { save, type Copy, type Write } from '../shell/terminal/saved-file.ts'

export const backupCommand: Command = {
  name: 'backup',
  summary: 'Save what a running peer or app holds to a file.',
  description: [
    'The peer keeps serving. The file has its copies, deletes, revocations and undelivered writes, but no key pair and no secret. It is not a snapshot of one moment. It is not encrypted, and only its owner may read it. An existing FILE is replaced only once the new one is written. With - as FILE, the backup goes to standard output.',
    'If the file lacks something, it is still written, and the command says what and exits with 65. That holds for the partitions of other servers, uploads outside the folder, files behind a link that leads nowhere, and a key without a secret. Name with --without what you save in another way.',
    'On the folder of an app that runs `startServer`, FILE is a .tar.gz of the whole app: the store, the key, the uploads, and the other files there, such as accounts. An SQLite file is saved as a consistent snapshot. The key is encrypted with DYNAMESH_BACKUP_SECRET, or else with the secret of the continuous backup.',
    'The archive of an app leaves out earlier backups and *.partial, and the command names each.',
    'The command needs the running app, and space for the store and the largest database in the temporary folder. To save an app that is stopped, copy its folder by `cp -RLp`.',
    // The "key" of an app, in the next line and above, is the secret with which its server signs
    // tickets, and no key of the store. It is a file in the data folder, unless the app gets it
    // from an environment variable.
    //
    // Say that the app's disk (its volume) is lost, or is not mounted. The app then starts on an
    // empty folder, and makes a new key there. That night, a scheduled `dynamesh backup` would
    // overwrite the only good archive with one of the empty app. The different key gives this case
    // away, so the command fails and leaves FILE as it is (`mustBeReplaceable`).
    'An archive that was made under another key is not replaced, because the app may have lost its volume.',
    'If an SQLite file has no write-ahead log and is written all the time, the app is paused while the file is copied once, for four seconds at most. If that is too short, or another process keeps writing, the file is read under a lock, and its writers need a busy_timeout. With `pragma journal_mode = wal`, nobody is paused or locked out.'
  ],
  arguments: [{ name: 'FILE', required: true }],
  flags: { ...withoutFlags, ...localFlags, ...commonFlags },
  examples: [
    ['dynamesh backup shop.backup', 'the peer on ./dynamesh-data'],
    ['dynamesh backup shop.backup --data /var/lib/dynamesh', 'another one'],
    ['dynamesh backup my-app.tar.gz --data data', 'a whole app'],
    ['dynamesh backup - | gzip > shop.backup.gz', 'compressed; restore reads that too']
  ],
  run: async (invocation, terminal) => {
    const name = invocation.argument('FILE') ?? ''
    const accepted = acceptedParts(invocation)
    const isPiped = name === '-'
    if (isPiped && terminal.stdoutIsTerminal)
      throw usageError(
        'A backup is not text. Pipe it into a program, or name a file in place of -.'
      )
    const file = isPiped ? name : namedPath(terminal, name)
    const access = await localAccess(invocation, terminal)
    const folder = dataFolder(invocation, terminal)
    // The *label* is the file `app.json`, which only the data folder of an app has. It names the
    // app's cluster and the public half of its key. With a label, the whole app is saved as an
    // archive. Without one, only the peer's store is saved.
    const label = await readLabel(folder)
    if (label !== undefined)
      await access.status().catch((error: unknown) => {
        terminal.note(`To back up a stopped app, copy its folder: cp -RLp ${folder} COPY`)
        throw error
      })
    if (label !== undefined && !isPiped) {
      if (file.startsWith(folder + sep))
        throw usageError(`A backup in ${folder} would be lost with it. Name a file elsewhere.`)
      const { mustBeReplaceable } = await import('../recovery/app-backup/unpack.ts')
      await mustBeReplaceable(file, label, terminal)
    }
    const lacksOfServer =
      label === undefined ? [...(await lackedPartitions(access)), ...lackedAlbum(folder)] : []
    if (isPiped) terminal.makeOutputPrivate()
    const deliver = <Summary>(copy: Copy<Summary>): Promise<Summary> =>
      isPiped ? copy(chunk => terminal.printBytes(chunk).catch(failIfPipeClosed)) : save(file, copy)
    const summary = await deliver<BackupSummary | AppSummary>(async write => {
      if (label === undefined) return checkBackup(teeTo(access.export(), write), terminal, 'saving')
      const { saveApp } = await import('../recovery/app-backup/save.ts')
      return saveApp({ folder, label, access, terminal }, write)
    })
    const report = invocation.switch('json')
      ? printableJson({ file, ...summary })
      : savedText(file, summary)
    if (isPiped) terminal.note(report)
    else await terminal.print(report)
    mustLackNothing(
      'The backup is saved',
      'lacks' in summary ? summary.lacks : lacksOfServer,
      accepted
    )
    return exitCode.ok
  }
}

/** `dynamesh start --files` keeps a group's photos beside the store. */
function lackedAlbum(folder: string): readonly Lack[] {
  const album = join(folder, 'group-files')
  const text = `The group's files are in ${album}: copy that folder.`
  return existsSync(album) ? [{ part: 'uploads', text }] : []
}

function savedText(file: string, summary: BackupSummary | AppSummary): string {
  return 'files' in summary
    ? appSummaryText('saved', file, summary)
    : summaryText('saved', file, summary)
}

async function* teeTo(chunks: AsyncIterable<Uint8Array>, write: Write): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    await write(chunk)
    yield chunk
  }
}

/**
 * Other commands end quietly when their reader has had enough. A part of a backup is of no use, so
 * this one must fail.
 */
function failIfPipeClosed(error: unknown): never {
  throw isStoreError(error)
    ? error
    : new StoreError('ERR_IO', 'The backup is incomplete: standard output was closed.', {
        cause: error
      })
}
