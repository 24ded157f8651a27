CREATE TABLE "writers" (
	"id" integer PRIMARY KEY GENERATED ALWAYS AS IDENTITY (sequence name "writers_id_seq" INCREMENT BY 1 MINVALUE 1 MAXVALUE 2147483647 START WITH 1 CACHE 1),
	"name" varchar(40) NOT NULL,
	"born" integer,
	"details" jsonb DEFAULT '{}'::jsonb NOT NULL,
	CONSTRAINT "writers_name_unique" UNIQUE("name"),
	CONSTRAINT "born_check" CHECK ("writers"."born" > 0)
);
--> statement-breakpoint
CREATE TABLE "texts" (
	"id" uuid PRIMARY KEY DEFAULT gen_random_uuid() NOT NULL,
	"writer_id" integer NOT NULL,
	"title" text NOT NULL,
	"price" numeric(8, 2),
	"sold" bigint DEFAULT 0 NOT NULL,
	"weight" double precision,
	"printed" boolean DEFAULT false NOT NULL,
	"published" date,
	"added" timestamp with time zone DEFAULT now() NOT NULL,
	"tags" text[] DEFAULT '{}' NOT NULL
);
--> statement-breakpoint
ALTER TABLE "texts" ADD CONSTRAINT "texts_writer_id_writers_id_fk" FOREIGN KEY ("writer_id") REFERENCES "public"."writers"("id") ON DELETE cascade ON UPDATE no action;--> statement-breakpoint
CREATE INDEX "texts_title_index" ON "texts" USING btree ("title");
