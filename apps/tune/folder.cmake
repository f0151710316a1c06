hemiola_folder(tune train job models storage report net sim cluster table average transfer data core)
