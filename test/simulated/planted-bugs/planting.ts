/** Plants a bug in a copy of the sources, so that the simulator can be run with it. */
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { goSettings } from '../../setup/cpu-settings.ts'
import { newFolder } from '../../setup/folders.ts'
import type { PlantedBug } from './planted-bug.ts'

const projectFolder = fileURLToPath(new URL('../../..', import.meta.url))
/**
 * The files to copy for a simulation, and for a test. Both have all of `src`: a missing module
 * would fail every seed, and look like a catch.
 */
const simulated = ['src', 'test/stories']
const tested = ['src', 'test', 'vite.config.ts']

/** A temporary copy of the sources. */
export interface Planting {
  readonly folder: string
  /** For the processes that run the copy. They compile only what has changed since the last one. */
  readonly env: NodeJS.ProcessEnv
  /** Takes the last bug out, and plants this one. */
  replant(bug: PlantedBug): void
  remove(): void
}

/** How often the bug's file has the text that the bug quotes. Only 1 lets it be planted. */
export function occurrences({ file, find }: PlantedBug): number {
  const path = join(projectFolder, 'src', file)
  return existsSync(path) ? readFileSync(path, 'utf8').split(find).length - 1 : 0
}

/**
 * Copies the sources and plants `bug`, if given. Throws unless the bug's text occurs exactly once.
 */
export function plant(bug: PlantedBug | undefined): Planting {
  const folder = newFolder('planted')
  for (const part of [
    'package.json',
    'tsconfig.json',
    ...(bug === undefined || bug.foundBy !== undefined || bug.day === true || bug.rules === true
      ? tested
      : simulated)
  ])
    cpSync(join(projectFolder, part), join(folder, part), { recursive: true })
  symlinkSync(join(projectFolder, 'node_modules'), join(folder, 'node_modules'), 'junction')
  let undo = bug && replaceOnce(folder, bug)
  return {
    folder,
    env: { ...process.env, NODE_COMPILE_CACHE: join(folder, 'compiled') },
    replant: next => {
      undo?.()
      undo = replaceOnce(folder, next)
    },
    remove: () => rmSync(folder, { recursive: true, force: true })
  }
}

/** Returns a function that puts the right text back. */
function replaceOnce(folder: string, { name, file, find, replace }: PlantedBug): () => void {
  const path = join(folder, 'src', file)
  const pieces = readFileSync(path, 'utf8').split(find)
  if (pieces.length !== 2)
    throw new Error(`${name}: its text is ${pieces.length - 1} times in src/${file}, not once`)
  writeFileSync(path, pieces.join(replace))
  return () => writeFileSync(path, pieces.join(find))
}

/**
 * Empty when the copy compiles. A bug that the compiler catches proves nothing about the simulator.
 * Only the protocol and what it imports are compiled, since the whole takes too long for each bug.
 */
export function compilerErrors({ folder }: Planting, { file }: PlantedBug): string {
  if (!file.startsWith('dynamo/')) return ''
  const compiler = join(projectFolder, 'node_modules', '@typescript', 'native', 'bin', 'tsc')
  const options = ['--noEmit', '--noUnusedLocals', 'false', '--noUnusedParameters', 'false']
  const { status, stdout } = spawnSync(
    process.execPath,
    [compiler, '-p', join(folder, 'src', 'dynamo', 'protocol'), ...options, '--checkers', '1'],
    { encoding: 'utf8', env: { ...goSettings, ...process.env } }
  )
  return status === 0 ? '' : stdout.trim()
}
