/**
 * Runs the tests of an app as its author would: by Vitest, in the real jsdom, against the built
 * package.
 */
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import type { JsonTestResults } from 'vitest/node'
import { isBuilt } from '../setup/built.ts'
import { newFolder } from '../setup/folders.ts'
import { run, tool } from '../setup/installed.ts'
import { patienceMs } from '../setup/patience.ts'
import { projectFolder } from '../setup/project.ts'

type AppFiles = readonly { readonly file: string; readonly text: string }[]

/**
 * A project with a copy of the package. Vite would take a linked one for the project's own code,
 * and compile it.
 */
function appProject(blocks: AppFiles): string {
  const folder = newFolder('app')
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const [modules, ours] = [
    join(projectFolder, 'node_modules'),
    join(folder, 'node_modules', 'dynamesh')
  ]
  mkdirSync(ours, { recursive: true })
  for (const name of ['package.json', 'dist'])
    cpSync(join(projectFolder, name), join(ours, name), { recursive: true })
  symlinkSync(modules, join(ours, 'node_modules'), 'junction')
  const frameworks = ['react', 'react-dom', 'svelte', '@sveltejs', 'vue', '@vitejs']
  for (const name of ['vitest', 'jsdom', '@testing-library', '@tanstack', 'zod', ...frameworks])
    symlinkSync(join(modules, name), join(folder, 'node_modules', name), 'junction')
  writeFileSync(
    join(folder, 'package.json'),
    JSON.stringify({ name: 'app', private: true, type: 'module' })
  )
  for (const { file, text } of blocks) writeFileSync(join(folder, file), text)
  return folder
}

/** Every test among these files must pass, and none may print a warning. */
export function expectAppTestsPass(blocks: AppFiles, testsMin = 5): void {
  if (!isBuilt) expect(run(projectFolder, 'npm', ['run', 'build'])).toMatchObject({ exitCode: 0 })
  const folder = appProject(blocks)
  // The guide's files wait for a second, as users' tests do. That is too little where the whole
  // suite runs beside them.
  writeFileSync(
    join(folder, 'patience.js'),
    `import { configure } from '@testing-library/react'\nconfigure({ asyncUtilTimeout: ${patienceMs} })`
  )
  writeFileSync(
    join(folder, 'patient.config.js'),
    `import config from './vitest.config.js'
    const limits = { testTimeout: ${patienceMs}, hookTimeout: ${patienceMs}, teardownTimeout: ${patienceMs}, expect: { poll: { timeout: ${patienceMs} } } }
    export default { ...config, test: { ...config.test, ...limits, setupFiles: [...config.test.setupFiles, './patience.js'] } }`
  )
  const flags = [
    '--config',
    'patient.config.js',
    '--maxWorkers=1',
    '--no-isolate',
    '--reporter=default',
    '--reporter=json',
    '--outputFile=results.json'
  ]
  // The copy of the package has a new path in each run. So the worker would write a thousand files
  // into the compile cache when it exits, and no later run would read them.
  const uncached = { NODE_DISABLE_COMPILE_CACHE: '1' }
  const { exitCode, stdout, stderr } = run(folder, tool('vitest'), ['run', ...flags], uncached)
  expect({ exitCode, stderr }, stdout).toEqual({ exitCode: 0, stderr: '' })
  const { numPassedTests } = JSON.parse(
    readFileSync(join(folder, 'results.json'), 'utf8')
  ) as JsonTestResults
  expect(numPassedTests).toBe(blocks.flatMap(({ text }) => text.match(/^test\(/gm) ?? []).length)
  expect(numPassedTests).toBeGreaterThanOrEqual(testsMin)
}
