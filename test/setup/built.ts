/** True when `test/run.ts` has built `dist/`. A test must not build it again then, because others are using it. */
export const isBuilt: boolean = process.env['DYNAMESH_TEST_BUILT'] === 'true'
