/**
 * Makes a tarball of the dynamesh package that this command runs from, whether that came from a
 * checkout, a tarball or git. A newly created app depends on this tarball, so the app installs on
 * any machine, and without a release on npm.
 */
import { exec } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, glob, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { StoreError } from '../../../dynamo/core/errors.ts'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly files: readonly string[]
}

export async function packedCopy(packageFolder: string, signal: AbortSignal): Promise<Uint8Array> {
  if (!existsSync(join(packageFolder, 'dist', 'cli', 'main.js')))
    throw new StoreError('ERR_IO', `dynamesh is not built. Run "npm ci" in ${packageFolder}.`)
  const text = await readFile(join(packageFolder, 'package.json'), 'utf8')
  const manifest = JSON.parse(text) as Manifest
  // npm 10 runs `prepare` even with --ignore-scripts, and an installed package cannot build itself.
  // So npm gets a copy without scripts.
  const copy = await mkdtemp(join(tmpdir(), 'dynamesh-create-'))
  try {
    const patterns = [...manifest.files, 'README.md', 'LICENSE']
    for await (const path of glob(patterns, { cwd: packageFolder }))
      await cp(join(packageFolder, path), join(copy, path), { recursive: true })
    await writeFile(
      join(copy, 'package.json'),
      JSON.stringify({ ...manifest, scripts: undefined }, null, 2)
    )
    await pack(copy, signal)
    return await readFile(join(copy, `${manifest.name}-${manifest.version}.tgz`))
  } finally {
    await rm(copy, { recursive: true, force: true })
  }
}

async function pack(folder: string, signal: AbortSignal): Promise<void> {
  const command = 'npm pack --pack-destination . --loglevel error --no-update-notifier'
  await promisify(exec)(command, { cwd: folder, signal }).catch((cause: unknown) => {
    const stderr = (cause as { stderr?: string }).stderr?.trim().split('\n')[0] ?? ''
    throw new StoreError('ERR_IO', `"npm pack" failed. Is npm installed? It said: ${stderr}`, {
      cause
    })
  })
}
