import { runSuites } from './suites.ts'

await runSuites(1)
