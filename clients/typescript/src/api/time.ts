/** A time span: seconds, or text with a unit. `300`, `'5m'` and `'250ms'` are time spans. */
export type TimeSpan = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`
