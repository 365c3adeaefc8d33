/** The logger of a program that names none. It prints what has gone wrong, and nothing else. */

const printing =
  (level: 'warn' | 'error') =>
  (message: string, details?: Readonly<Record<string, unknown>>): void => {
    const text = `dynamesh: ${message} ${JSON.stringify(details) ?? ''}`.trimEnd()
    // Another peer may have chosen a part of the text, and must not steer a terminal with it.
    console[level](text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, ' '))
  }

export const consoleLogger = {
  debug: (): void => undefined,
  info: (): void => undefined,
  warn: printing('warn'),
  error: printing('error')
}
