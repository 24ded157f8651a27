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

/**
 * Returns the issuers of a certificate that `candidates` contains, from its own to the root. Among
 * the renewals of an issuer, the one that expires last counts.
 */
export function issuersOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate[] {
  const [issuer] = candidates
    .filter((one) => certificate.checkIssued(one) && certificate.verify(one.publicKey))
    .toSorted((a, b) => expiryOf(b) - expiryOf(a));
  if (issuer === undefined) return [];
  if (issuer.checkIssued(issuer)) return [issuer];
  const others = candidates.filter((one) => one !== issuer);
  return [issuer, ...issuersOf(issuer, others)];
}
