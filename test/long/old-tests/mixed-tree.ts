/** A checkout of a release, in which a later product stands in place of the release's own. */
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { projectFolder } from '../../setup/project.ts'

/** Private functions that earlier tests import and that are gone, as text to append to a module. */
const removedFunctions = {
  'src/app/actions/cached-result.ts': 'export { CachedResult as KeptResult }',
  'src/app/http/admission-semaphore.ts': 'export { AdmissionSemaphore as Gate }',
  'src/app/rendered/page-logins.ts': 'export { recordLogin as noteLogin }',
  'src/cli/access/secrets.ts': 'export { credentialOptions as entryOptions }',
  'src/adapters/libp2p/admission/pending-connections.ts':
    'export { PendingConnections as Strangers }',
  'src/app/files/server/download-limiter.ts': 'export { DownloadLimiter as DownloadTurns }',
  'src/app/http/request-limiter.ts': 'export { RequestLimiter as Accounts }',
  'src/app/history/stored.ts': 'export { historyRecordsOf as linesOf }',
  'src/app/jobs/change-capture.ts': 'export { ChangeCapture as ChangeNoter }',
  'src/app/quota/founding.ts': 'export { reserveTeamSlot as takePlace }',
  'src/app/runtime/write-check.ts': 'export { captureWrites as noteWrites }',
  'src/app/validation/server-check.ts': 'export { modelValidatorOf as judgeOf }',
  'src/cli/console/bearer-token.ts': 'export { requireToken as behindPass }',
  'src/dynamo/core/limits/calls.ts':
    'export { attemptAnnotationsBytesMax as attemptNotesBytesMax }',
  'src/dynamo/core/limits/members.ts': 'export { concurrentActionsMax as actionTurnsMax }',
  'src/dynamo/protocol/membership/hello.ts': 'export { validateHello as judgeHello }',
  'src/dynamo/protocol/membership/left-minting-id.ts': 'export { saveMintingId as leaveMintingId }',
  'src/dynamo/protocol/membership/minting-id.ts': 'export { mintingIdRow as leftRow }',
  'src/integrations/yjs/environment.ts': 'export { realEnvironment as realSurroundings }',
  'src/simulation/checks/parting-checks.ts': 'export { HandoffChecks as PartingChecks }',
  'src/store/sync/local/cached-copies.ts': 'export { CachedCopies as KeptCopies }',
  'src/store/sync/outbox/taken-calls.ts': 'export { DeduplicationTable as TakenCalls }',
  'src/support/backed-up.ts': `import { hooksOf } from '../store/extension/hooks.ts'
    export const backedUp = peer => hooksOf(peer).awaitBackup?.()
    export const setBackupWait = (peer, wait) => void (hooksOf(peer).awaitBackup = wait)`,
  'src/store/backup/checkpoint.ts':
    'export { readCheckpoint as readNote, writeCheckpoint as writeNote }',
  'src/store/backup/format.ts': 'export { segmentName as pieceName }',
  'src/store/backup/lease.ts': 'export { awaitLeaseExpiry as untilFree }',
  'src/store/backup/restore-blocks.ts': 'export { restoreBlocks as takeInBlocks }',
  'src/store/backup/restore-point.ts': 'export { RestorePoint as Moment }',
  'src/store/support/environment.ts':
    "export { realEnvironment as realSurroundings }; export { pause } from './pause.ts'",
  'src/store/api/first-value.ts':
    'export const usersOfPeers = { set: (peer, user) => void (hooksOf(peer).user = user) }'
}

/** Members of private classes and interfaces: how earlier tests spell each, and its name today. */
const renamedMembers = [
  // The paths of imports stay.
  [/\bsurroundings\b(?!\.ts)/g, 'environment'],
  [/\bcame(?=\(|: \()/g, 'accept'],
  [/\balone(?=: \(send)/g, 'withSendLock'],
  [/\btell(?=: news)/g, 'broadcast'],
  [/\btaken(?=: new TakenCalls)/g, 'deduplication'],
  [/\btake(?= \} = Acknowledgements|'\)\.mock|\.call\(this, entry)/g, 'apply'],
  [/(?<=tickets\?\.)doubt\b/g, 'onRefused'],
  [/(?<=transfer\.)hold\b/g, 'pause'],
  [/(?<=transfer\.)release\b/g, 'resume']
] as const

/** It is a clone, because some tests read still earlier releases from the history. */
export function checkOut(commit: string, tree: string): void {
  execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', projectFolder, tree])
  execFileSync('git', ['checkout', '--quiet', '--detach', commit], { cwd: tree })
}

/**
 * Tests import the sources, and start programs from `dist/`, so both are replaced. They are copied,
 * so that work in `build` may go on meanwhile.
 */
export function putProductInto(tree: string, build: string): void {
  for (const part of ['src', 'dist', 'package.json', 'package-lock.json']) {
    rmSync(join(tree, part), { recursive: true, force: true })
    cpSync(join(build, part), join(tree, part), { recursive: true })
  }
  for (const [before, now] of movedModules(tree)) {
    if (existsSync(join(tree, before)) || !existsSync(join(tree, now))) continue
    mkdirSync(dirname(join(tree, before)), { recursive: true })
    symlinkSync(join(tree, now), join(tree, before))
  }
  if (existsSync(join(tree, 'src/store/extension')))
    for (const [module, text] of Object.entries(removedFunctions)) {
      mkdirSync(dirname(join(tree, module)), { recursive: true })
      appendFileSync(join(tree, module), text)
    }
  keepSignerOfBrowserTests(tree)
  renameMembers(tree)
  resolveModuleUrls(tree)
  // Each package is linked by itself, so that the caches beside them are the tree's own.
  mkdirSync(join(tree, 'node_modules'))
  for (const name of readdirSync(join(build, 'node_modules')))
    if (name === '.bin' || !name.startsWith('.'))
      symlinkSync(join(build, 'node_modules', name), join(tree, 'node_modules', name), 'junction')
}

/** Earlier tests import private modules by their old paths. Git knows each later path of those. */
function movedModules(tree: string): readonly (readonly [before: string, later: string])[] {
  const git = (cwd: string, ...words: string[]): string =>
    execFileSync('git', words, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 }).trim()
  const commits = `${git(tree, 'rev-parse', 'HEAD')}..HEAD`
  const renames = '--topo-order --format= --name-status --diff-filter=R -M30% -l0'.split(' ')
  // The latest rename comes first, so the link of an earlier one leads to a path that exists.
  const log = git(projectFolder, 'log', ...renames, commits, '--', 'src')
  return Array.from(log.matchAll(/^R\d+\t(.+)\t(.+)$/gm), ([, before = '', later = '']) => [
    before,
    later
  ])
}

/** Tests in a browser sign their tickets with a private module, which needs Node.js today. */
function keepSignerOfBrowserTests(tree: string): void {
  const signer = 'src/platforms/nodejs/authority.ts'
  const kept = signer.replace('.ts', '.released.ts')
  for (const file of globSync(join(tree, 'test/browser/*.ts'))) {
    const text = readFileSync(file, 'utf8')
    if (!text.includes(signer)) continue
    writeFileSync(join(tree, kept), execFileSync('git', ['show', `HEAD:${signer}`], { cwd: tree }))
    writeFileSync(file, text.replace(signer, kept))
  }
}

function renameMembers(tree: string): void {
  if (!existsSync(join(tree, 'src/store/support/environment.ts'))) return
  for (const file of globSync(join(tree, 'test/**/*.ts'))) {
    const text = readFileSync(file, 'utf8')
    let renamed = text
    for (const [before, now] of renamedMembers) renamed = renamed.replaceAll(before, now)
    if (renamed !== text) writeFileSync(file, renamed)
  }
}

/** A page resolves the imports of a module against its URL, so the link at an old path is not enough. */
function resolveModuleUrls(tree: string): void {
  const present = (url: string): string =>
    existsSync(join(tree, url))
      ? `/${relative(realpathSync(tree), realpathSync(join(tree, url)))}`
      : url
  for (const file of globSync(join(tree, 'test/e2e/*.ts')))
    // As in `import('/src/bindings/session/login.ts')`.
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replaceAll(/(?<=import\(')\/src\/[^']+/g, present)
    )
}
