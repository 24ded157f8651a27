import { X509Certificate } from "node:crypto";

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Parses a PEM bundle in order; the leaf certificate comes first.
 * @throws the `node:crypto` error for an invalid certificate
 */
export function toCertificates(text: string): readonly X509Certificate[] {
  return (text.match(PEM) ?? []).map((pem) => new X509Certificate(pem));
}

/** Expiry as Unix time in milliseconds. */
export const expiryOf = (certificate: X509Certificate): number => Date.parse(certificate.validTo);

const PURPOSE_OIDS = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
export type Purpose = keyof typeof PURPOSE_OIDS;

/** Tests the extended key usage. A certificate without one serves any purpose. */
export const servesPurpose = (certificate: X509Certificate, purpose: Purpose): boolean =>
  certificate.keyUsage?.includes(PURPOSE_OIDS[purpose]) !== false;
