/**
 * `dynamesh restore` without a file. It works on a *restore point*, which is a point in time of the
 * continuous backup, in one of three ways: `--check` only reads it, a server that runs on `--data`
 * merges it into its store, and otherwise it is unpacked into the empty folder of an app.
 */
import { text } from 'node:stream/consumers'
import { replicaPolicy } from '../../../app/policy/replica-policy.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { fillFolder } from '../../../platforms/nodejs/app-folder/filling.ts'
import { appNames, labelIn, readLabel } from '../../../platforms/nodejs/app-folder/layout.ts'
import type { ImportOptions } from '../../../store/api/device.ts'
import { printableJson } from '../../../store/support/escape.ts'
import type { LocalAccess } from '../../access/access.ts'
import { dataFolder, localAccess } from '../../access/open-access.ts'
import { mustBeEmpty } from '../app-backup/unpack.ts'
import { acceptedParts, lackedUploads, mustLackNothing, type Lack } from '../app-backup/lacks.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { pairs } from '../../shell/terminal/table.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { openRestorePoint, runningBackup, type OpenRestorePoint } from './open-restore-point.ts'

export async function restorePointInTime(
  invocation: Invocation,
  terminal: Terminal,
  stale: ImportOptions['stale']
): Promise<void> {
  if (invocation.switch('check')) {
    const opened = await checkAndReport(invocation, terminal)
    if (opened.gaps.length > 0)
      throw new StoreError(
        'ERR_BACKUP_CORRUPT',
        'That moment can be restored only with the gaps above. If a server has just started, check again in a minute.'
      )
    await report('intact', opened, invocation, terminal)
    return mustLackNothing('The backup is intact', await lacksOf(opened), acceptedParts(invocation))
  }
  const server = await runningServer(invocation, terminal)
  if (server === undefined) return unpack(invocation, terminal)
  // The whole restore point is checked before any of it is merged. Its blocks can be read only
  // once, so it is opened a second time for the merge.
  await check(await openRestorePoint(invocation, terminal), terminal)
  const opened = await openRestorePoint(invocation, terminal)
  const { cluster, restorePoint } = opened.found
  await server.import(
    restorePoint.asBackup(cluster, restorePoint.blocksToRestore(replicaPolicy)),
    stale
  )
  await report('restored', opened, invocation, terminal)
  if (!invocation.switch('json'))
    terminal.note(
      'Later writes and deletes stay. To bring a list back as it was, use dynamesh undo.'
    )
}

/**
 * Checks a restore point. If the latest one is damaged, it tells the server that writes this
 * backup, which then sends a new copy. That server cannot see the damage by listing the bucket.
 */
async function checkAndReport(
  invocation: Invocation,
  terminal: Terminal
): Promise<OpenRestorePoint> {
  try {
    const opened = await openRestorePoint(invocation, terminal)
    await check(opened, terminal)
    return opened
  } catch (error) {
    const isOfLatest = !invocation.has('backup') && (invocation.text('at') ?? 'now') === 'now'
    if (!isOfLatest || !isStoreError(error) || error.code !== 'ERR_BACKUP_CORRUPT') throw error
    const { object } = error.details
    if (await runningBackup(invocation, terminal, typeof object === 'string' ? [object] : []))
      terminal.note('The running server sends a new copy of what is damaged. Check again.')
    throw error
  }
}

/**
 * Returns the access to the server that `dynamesh start` runs on `--data`, if there is one. For the
 * folder of an app it returns `undefined`, even while that app runs.
 */
async function runningServer(
  invocation: Invocation,
  terminal: Terminal
): Promise<LocalAccess | undefined> {
  // Only the folder of an app has a label file.
  if ((await readLabel(dataFolder(invocation, terminal))) !== undefined) return undefined
  const access = await localAccess(invocation, terminal)
  return access.status().then(
    () => access,
    () => undefined
  )
}

async function unpack(invocation: Invocation, terminal: Terminal): Promise<void> {
  if (!invocation.has('data'))
    throw usageError('Name the empty folder of an app with --data, or that of a running server.')
  const folder = dataFolder(invocation, terminal)
  await mustBeEmpty(folder)
  const opened = await openRestorePoint(invocation, terminal)
  await fillFolder(folder, async staging => {
    await opened.found.withProgress(line => terminal.note(line), opened.found.unpack(staging))
    if (!opened.found.files().has(appNames.label) && opened.gaps.length === 0)
      throw usageError(
        `This is the backup of servers, and of no app. Run "dynamesh start" on ${folder} without the backup, and restore while it runs.`
      )
    // The folder is checked again, in case something was put there during the download.
    await mustBeEmpty(folder)
  })
  await report('restored', opened, invocation, terminal)
  if (!invocation.switch('json')) terminal.note(`now start the app on ${folder}`)
  mustLackNothing('The backup is restored', await lacksOf(opened), acceptedParts(invocation))
}

async function lacksOf({ found }: OpenRestorePoint): Promise<readonly Lack[]> {
  // Only the backup of an app has a label.
  const label = found.files().get(appNames.label)
  return label ? lackedUploads(labelIn(await text(label.read()), appNames.label)) : []
}

/** Reads all that a restore would read. */
async function check(
  { found, location, running }: OpenRestorePoint,
  terminal: Terminal
): Promise<void> {
  const { restorePoint } = found
  try {
    for await (const _ of restorePoint.blocks())
      terminal.redraw(`checking: ${restorePoint.copies} copies`)
    await found.eachFile(async (name, file) => {
      for await (const _ of file.read()) terminal.redraw(`checking: ${name}`)
    })
  } finally {
    terminal.redraw('')
  }
  // For the latest restore point, the running server is also asked whether the backup is complete.
  // Each server uploads a stream of numbered *segments*, and `origin` has the number of the last
  // segment that was found in each stream. It is `'chosen'` for an earlier moment.
  if (running === undefined || restorePoint.origin === 'chosen') return
  const { sent, status } = running
  if (status.problem !== undefined)
    throw new StoreError(status.problem.code, status.problem.message)
  // A stream that has lost its latest segments looks intact. Only the server knows what it has
  // sent.
  if (sent !== undefined && (restorePoint.origin[sent.id] ?? 0) < sent.last)
    throw new StoreError(
      'ERR_BACKUP_CORRUPT',
      `The piece ${sent.last} was sent, and is missing in ${location}. Restart the server, and it sends a new copy.`
    )
}

function report(
  verb: string,
  { found, location, gaps }: OpenRestorePoint,
  invocation: Invocation,
  terminal: Terminal
): Promise<void> {
  const { cluster, restorePoint } = found
  const { servers, copies } = restorePoint
  const [takenAt, oldestAt] = [restorePoint.atMs, restorePoint.oldestMs].map(ms =>
    new Date(ms).toISOString()
  )
  const files = restorePoint.files.size
  return terminal.print(
    invocation.switch('json')
      ? printableJson({ location, cluster, takenAt, oldestAt, servers, copies, files, gaps })
      : pairs([
          [verb, location],
          ['cluster', cluster],
          ['moment', `${takenAt}; the backup goes back to ${oldestAt}`],
          ['servers', String(servers)],
          ['copies', String(copies)],
          ['files', String(files)]
        ])
  )
}
