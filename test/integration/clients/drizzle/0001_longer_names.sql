ALTER TABLE "writers" ALTER COLUMN "name" SET DATA TYPE text;--> statement-breakpoint
ALTER TABLE "texts" ALTER COLUMN "weight" SET DATA TYPE integer USING "weight"::integer;--> statement-breakpoint
ALTER TABLE "texts" RENAME COLUMN "weight" TO "pages";--> statement-breakpoint
ALTER TABLE "writers" ADD COLUMN "added" timestamp DEFAULT '2024-01-02 03:04:05' NOT NULL;
