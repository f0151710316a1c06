hemiola_folder(train job models storage report net sim cluster table average transfer data core)
