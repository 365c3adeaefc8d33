/** A checkout of a release, in which a later product stands in place of the release's own. */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { projectFolder } from '../../setup/project.ts'

/** Private modules below `src/` that earlier tests import, with their present places. */
const movedModules = {
  'cli/access/control/endpoint.ts': 'platforms/nodejs/control/endpoint.ts',
  'cli/access/control/frame.ts': 'platforms/nodejs/control/frame.ts',
  'cli/access/control/server.ts': 'platforms/nodejs/control/server.ts',
  'cli/access/list-pages.ts': 'platforms/nodejs/control/list-pages.ts',
  'cli/access/ring-tools.ts': 'platforms/nodejs/control/ring-tools.ts',
  'cli/demo/pass.ts': 'cli/console/pass.ts',
  'cli/terminal/escape.ts': 'support/escape.ts',
  'store/disk/migration': 'store/disk/earlier-releases/migration'
}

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
  for (const part of ['src', 'dist', 'package.json']) {
    rmSync(join(tree, part), { recursive: true, force: true })
    cpSync(join(build, part), join(tree, part), { recursive: true })
  }
  for (const [before, now] of Object.entries(movedModules))
    if (existsSync(join(tree, 'src', now)))
      symlinkSync(join(tree, 'src', now), join(tree, 'src', before))
  keepSignerOfBrowserTests(tree)
  // Each package is linked by itself, so that the caches beside them are the tree's own.
  mkdirSync(join(tree, 'node_modules'))
  for (const name of readdirSync(join(build, 'node_modules')))
    if (name === '.bin' || !name.startsWith('.'))
      symlinkSync(join(build, 'node_modules', name), join(tree, 'node_modules', name), 'junction')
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
