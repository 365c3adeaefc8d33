/**
 * True when `test/run.ts`, or the install of CI, has built `dist/`. A test must not build it again
 * then, because others are using it.
 */
export const isBuilt: boolean = process.env['DYNAMESH_TEST_BUILT'] === 'true'

export const sourceProgram: URL = new URL('../../src/cli/main.ts', import.meta.url)
/** Made by `program-bundle.ts`. */
export const bundledProgram: URL = new URL(
  '../../node_modules/.cache/program/main.mjs',
  import.meta.url
)
