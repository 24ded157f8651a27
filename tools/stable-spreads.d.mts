export function withStableSpreads(text: string): string;
