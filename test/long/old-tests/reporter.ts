/**
 * Writes the outcome of each test. Vitest's own JSON lacks the errors outside of any test, which a
 * listed failure would then hide.
 */
import { writeFileSync } from 'node:fs'
import type { Reporter, SerializedError, TestModule } from 'vitest/node'
import type { Outcome } from './verdict.ts'

function outcomesOf(module: TestModule): readonly Outcome[] {
  const file = module.relativeModuleId
  const tests = [...module.children.allTests()].map((test): Outcome => {
    const { state, errors } = test.result()
    const reason = errors?.[0]?.message
    return { file, title: test.fullName, state: state === 'pending' ? 'failed' : state, reason }
  })
  const outside = [module, ...module.children.allSuites()].flatMap(each => each.errors())
  return [...tests, ...outside.map(error => failureOutside(file, error))]
}

function failureOutside(file: string, { message }: SerializedError): Outcome {
  return { file, title: '', state: 'failed', reason: message }
}

// oxlint-disable-next-line import/no-default-export -- Vitest loads a reporter in this way
export default class OutcomeReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    const outcomes = [
      ...modules.flatMap(outcomesOf),
      ...errors.map(error => failureOutside('', error))
    ]
    writeFileSync(process.env['DYNAMESH_TEST_OUTCOMES'] ?? '', JSON.stringify(outcomes))
  }
}
