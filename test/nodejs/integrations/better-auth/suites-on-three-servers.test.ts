import { runSuites } from './suites.ts'

await runSuites(3)
