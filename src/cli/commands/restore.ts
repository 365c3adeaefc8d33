/**
 * `dynamesh restore`: brings a backup back, in one of three ways.
 *
 * - A server's backup file is merged into the cluster of a running peer.
 * - An app's archive is unpacked into an empty folder.
 * - Without a file, the continuous backup is restored as of some point in time, a *restore point*.
 *
 * A backup is *stale* if it is so old that it could bring back values that were deleted since.
 * `--stale` says what to do with such a backup.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import type { ImportOptions } from '../../store/api/device.ts'
import type { Access } from '../access/access.ts'
import { dataFolder, localAccess } from '../access/open-access.ts'
import { appSummaryText, type AppSummary } from '../recovery/app-backup/summary.ts'
import { acceptedParts, mustLackNothing, withoutFlags } from '../recovery/app-backup/lacks.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { commonFlags, localFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { checkBackup, summaryText } from '../shell/report/backup-summary.ts'
import { bytesText } from '../shell/report/bytes-text.ts'
import { printableJson } from '../../store/support/escape.ts'
import { restorePointFlags, namesRestorePoint } from '../recovery/stream/time.ts'
import { bytesOf, isOfApp } from '../shell/terminal/backup-file.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { countSuperseded } from '../recovery/undo/kept-out.ts'

export const restoreCommand: Command = {
  name: 'restore',
  summary: 'Merge a backup into a running cluster, or unpack that of an app.',
  description: [
    'The file may be compressed with gzip. All of it is checked first. Then each copy goes to its owners. Later writes and deletes stay, and a second restore changes nothing. It says how many values those have kept out, which `dynamesh undo` brings back. If deletes have, it exits with 65, unless it has --stale merge or --without deleted.',
    'To rebuild a lost server, run `dynamesh start` on an empty folder and restore into it. It is a new peer with a new replica; evict the old one.',
    'A backup that is about a day old, by default, is refused without --stale. With --stale restore it brings back values that were deleted more than a day ago. For a group of browsers, choose --stale merge, which keeps the deletes that its members remember.',
    "A back end that found an action before its answer would run the action again. So the restore of a server's backup that has actions pauses all back ends, until 15 seconds after its end. In a ring with more servers than replicas, they wait for `dynamesh actions resume`, since further files may follow. If the restore fails, they wait until one succeeds. The export of a device pauses nobody: its actions are imported last, and not at all if the file is damaged.",
    'The backup of an app is unpacked into the empty folder of --data, while the app does not run. Its next start takes the data in, whatever their age, and actions wait for 15 seconds more. Its key needs the DYNAMESH_BACKUP_SECRET of the backup.',
    'If the backup of an app lacks something that --without does not name, its check and its restore exit with 65. The restore has then unpacked all else.',
    "If other servers have an app's data, start the restored app with DYNAMESH_JOIN, so that an old archive brings back nothing that was deleted since. The app is then a new member, so evict the old one.",
    'With --at in place of FILE, it reads the last restore point before that time from the continuous backup of all servers, and says which point it got. The later restore points stay in the backup. There is none for a time in which the app ran without the backup, so the command then warns, and takes the last one before.',
    '--check without a FILE reads the latest restore point with all files, also while the app runs. If it finds damage, the running app sends a new snapshot.',
    'A new machine must write to the bucket to take the backup over. If the bucket is full, give it more space. Or restore with --at now, and start the app with another place in DYNAMESH_BACKUP.'
  ],
  arguments: [{ name: 'FILE', required: false }],
  flags: {
    ...restorePointFlags,
    stale: {
      kind: 'text',
      value: 'WHAT',
      help: 'For an old backup: "merge" takes what was not deleted since, "restore" all of it, "skip" only its undelivered writes.'
    },
    'old-accounts': {
      kind: 'switch',
      help: 'With --at: also take accounts, passwords and logins back.'
    },
    check: { kind: 'switch', help: 'Only check the backup; needs no peer.' },
    ...withoutFlags,
    ...localFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh restore shop.backup --check', 'is the file intact?'],
    ['dynamesh restore shop.backup --stale restore', 'all of it, whatever its age'],
    ['dynamesh restore my-app.tar.gz --data data', 'a whole app, into an empty folder'],
    ['dynamesh restore --check --data data', 'can the continuous backup be restored?'],
    ['dynamesh restore --at 2027-03-01T14:30Z --data data', 'a whole app as it was then']
  ],
  run: async (invocation, terminal) => {
    const name = invocation.argument('FILE') ?? ''
    if (name === '-')
      throw usageError(
        'restore reads a backup twice, first to check it, so it takes a file and not standard input.'
      )
    const stale = invocation.text('stale')
    const accepted = acceptedParts(invocation)
    if (stale !== undefined && stale !== 'merge' && stale !== 'restore' && stale !== 'skip')
      throw usageError('--stale must be "merge", "restore" or "skip".')
    if (namesRestorePoint(invocation, name !== '', invocation.switch('check'))) {
      const { restorePointInTime } = await import('../recovery/stream/point-in-time-restore.ts')
      await restorePointInTime(invocation, terminal, stale).catch(rethrowWithFlagNames)
      return exitCode.ok
    }
    const file = namedPath(terminal, name)
    const restoring = { file, invocation, terminal, accepted }
    return (await isOfApp(file)) ? restoreApp(restoring) : restoreCluster(restoring, stale)
  }
}

interface Restoring {
  readonly file: string
  readonly invocation: Invocation
  readonly terminal: Terminal
  /** The parts that may be missing. */
  readonly accepted: ReadonlySet<string>
}

/** Checks the backup of a peer, and without --check merges it into the running cluster. */
async function restoreCluster(
  { file, invocation, terminal, accepted }: Restoring,
  stale: ImportOptions['stale']
): Promise<number> {
  const isJson = invocation.switch('json')
  // A cluster's backup is read three times: to check it, to merge it, and to count its values
  // that have not come back, because later writes or deletes supersede them (`keptOut`).
  let bytes = 0
  let bytesDone = 0
  const checking = bytesOf(file, length => (bytes += length))
  const summary = await checkBackup(checking, terminal, 'checking')
  if (invocation.switch('check')) {
    await terminal.print(
      isJson ? printableJson({ file, ...summary }) : summaryText('intact', file, summary)
    )
    return exitCode.ok
  }

  const access = await localAccess(invocation, terminal)
  const chunks = bytesOf(file, length =>
    terminal.redraw(`restoring: ${bytesText((bytesDone += length))} of ${bytesText(bytes)}`)
  )
  const merged = await access
    .import(chunks, stale)
    .catch(rethrowWithFlagNames)
    .finally(() => terminal.redraw(''))

  const awaitsResume = await keepPausedForOtherFiles(access).catch((error: unknown) => {
    // A restore needs no quorum. Without one, the back ends cannot run either.
    if (isStoreError(error) && error.class === 'QuorumError') return false
    throw error
  })
  if (awaitsResume) terminal.note(awaitsResumeText)

  // With `--stale skip`, a stale backup's stored copies were left out. Only the writes that its
  // peer had not yet delivered to their owners were merged, so only those are counted.
  const onlyUnsent = stale === 'skip' && merged.skipped > 0
  const superseded = await countSuperseded(access, file, onlyUnsent, terminal)
  const keptOut = superseded?.values
  const result = { ...summary, ...merged, keptOut: keptOut ?? null }
  if (result.skipped > 0 && !isJson)
    terminal.note(`stale copies left out: ${result.skipped}; --stale restore takes them too`)
  await terminal.print(
    isJson ? printableJson({ file, ...result }) : summaryText('restored', file, result)
  )
  if (keptOut !== 0 && !isJson)
    terminal.note(keptOutText(keptOut, invocation.argument('FILE') ?? file))
  // A later write leaves a newer value. A later delete leaves nothing, and that value is probably
  // the one for which the operator restores. `--stale merge` asks to keep the deletes.
  const deleted = stale === 'merge' ? 0 : (superseded?.deleted ?? 0)
  const text = `Later deletes have kept out ${counted(deleted, 'value')}, which "dynamesh undo" brings back.`
  if (deleted > 0) mustLackNothing('The backup is merged', [{ part: 'deleted', text }], accepted)
  return exitCode.ok
}

const awaitsResumeText =
  'Actions stay paused, since a file of this ring has only a share of the keys. After the last file, run: dynamesh actions resume'

/**
 * Turns the short pause of a restore into one without an end, in a ring whose servers each have only
 * a share of the keys. One file may have Ada's payment, and the next its answer. A back end that
 * went on in between would charge her again.
 */
async function keepPausedForOtherFiles(access: Access): Promise<boolean> {
  const { owners, replicas } = await access.ring()
  if (new Set(owners.flat()).size <= replicas) return false
  const actions = await (await import('../access/actions-operator.ts')).operatorOf(access)
  if (!(await actions.isPaused())) return false
  await actions.pause()
  return true
}

function keptOutText(count: number | undefined, name: string): string {
  const fact =
    count === undefined
      ? 'Later writes or deletes may have kept values out, which could not be counted'
      : `Later writes or deletes have kept out ${counted(count, 'value')} of the backup`
  return `${fact}. To bring a list back as it was: dynamesh undo ${name} --list LIST`
}

/** Checks the backup of an app, and without --check unpacks it into the app's empty folder. */
async function restoreApp({ file, invocation, terminal, accepted }: Restoring): Promise<number> {
  const { checkApp, mustBeEmpty, unpackApp } = await import('../recovery/app-backup/unpack.ts')
  const isCheck = invocation.switch('check')
  if (!isCheck && !invocation.has('data'))
    throw usageError("This is the backup of an app. Name the app's empty folder with --data.")
  const folder = dataFolder(invocation, terminal)
  if (!isCheck) await mustBeEmpty(folder)
  const { summary, key } = await checkApp(file, terminal, accepted.has('key'))
  if (!isCheck) await unpackApp(file, folder, key, terminal)
  if (invocation.switch('json')) await terminal.print(printableJson({ file, ...summary }))
  else {
    await terminal.print(appSummaryText(isCheck ? 'intact' : 'restored', file, summary))
    if (!isCheck) terminal.note(nextStepsText(folder, summary))
  }
  mustLackNothing(`The backup is ${isCheck ? 'intact' : 'restored'}`, summary.lacks, accepted)
  return exitCode.ok
}

function nextStepsText(folder: string, { lacks }: AppSummary): string {
  const missing = [...new Set(lacks.map(({ part }) => part))].join(', ')
  return [
    ...(missing === '' ? [] : [`the backup was made without: ${missing}`]),
    `now start the app on ${folder}`,
    'then raise each counter of agree past the last number that was given, such as an invoice number'
  ].join('\n')
}

/** Rewrites the library's option `stale` in an error's message as the flag `--stale`. */
function rethrowWithFlagNames(error: unknown): never {
  if (!isStoreError(error) || error.code !== 'ERR_BACKUP_STALE') throw error
  throw new StoreError(error.code, error.message.replaceAll(/stale: '(\w+)'/g, '--stale $1'), {
    details: error.details
  })
}
